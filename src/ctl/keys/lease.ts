import { base64 } from '../../base/bytes.ts';
import { parseInteger, quoted, textOf } from '../../base/text/go-text.ts';
import { renewals, renewOnce } from '../../client/keep-alive.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import {
  type Answer,
  headerFields,
  leaseHex,
  leaseText,
} from '../../command-support/terminal/answer.ts';
import { goJson } from '../../command-support/terminal/go-json.ts';
import { etcdMessage } from '../../proto/errors.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  encodeLeaseRevokeResponse,
  encodeResponseHeader,
  type LeaseKeepAliveResponse,
  type LeaseTimeToLiveResponse,
  type ResponseHeader,
} from '../../proto/generated/etcdserverpb.ts';

export const lease: CommandBody = {
  commands: [
    { name: 'grant', usage: '<ttl>', about: 'Grants a lease with a TTL in seconds', run: runGrant },
    {
      name: 'keep-alive',
      usage: '[options] <leaseID>',
      about: 'Renews a lease until it is stopped',
      flags: [{ name: 'once', type: 'bool', about: 'Renew it only once' }],
      run: runKeepAlive,
    },
    { name: 'list', about: 'Prints the ids of all leases', run: runList },
    {
      name: 'revoke',
      usage: '<leaseID>',
      about: 'Revokes a lease and deletes its keys',
      run: runRevoke,
    },
    {
      name: 'timetolive',
      usage: '<leaseID> [options]',
      about: 'Prints the remaining TTL of a lease',
      flags: [{ name: 'keys', type: 'bool', about: 'Print its keys too' }],
      run: runTimeToLive,
    },
  ],
};

async function runGrant({ args, session }: Call): Promise<void> {
  const text = onlyArgument(args, 'lease grant command needs TTL argument');
  const seconds = parseInteger(text, 10, 'Int');
  if ('error' in seconds) throw badArguments(`bad TTL (${seconds.error})`);
  const connection = await session.connect();
  const request = { TTL: Number(seconds.value) };
  const granted = await connection
    .call(methods.Lease.LeaseGrant, request, session.deadline)
    .catch(failedTo('grant'));
  const { header, ID, TTL, error } = granted;
  const { isHex } = session;
  session.show({
    ...headerAnswer(header, { ID: BigInt.asIntN(64, ID), TTL, Error: error }),
    simple: () => [`lease ${leaseHex(ID)} granted with TTL(${TTL}s)`],
    fields: () => [
      ...headerFields(header, isHex),
      `"ID" : ${leaseText(ID, isHex)}`,
      `"TTL" : ${TTL}`,
    ],
  });
}

async function runRevoke({ args, session }: Call): Promise<void> {
  const ID = leaseId(onlyArgument(args, 'lease revoke command needs 1 argument'));
  const connection = await session.connect();
  const revoked = await connection
    .call(methods.Lease.LeaseRevoke, { ID }, session.deadline)
    .catch(failedTo('revoke'));
  session.show({
    simple: () => [`lease ${leaseHex(ID)} revoked`],
    fields: () => headerFields(revoked.header, session.isHex),
    json: { type: 'etcdserverpb.LeaseRevokeResponse', message: revoked },
    protobuf: () => encodeLeaseRevokeResponse(revoked),
  });
}

async function runTimeToLive({ args, flags, session }: Call): Promise<void> {
  const ID = leaseId(onlyArgument(args, 'lease timetolive command needs lease ID as argument'));
  const connection = await session.connect();
  const keys = flags.isOn('keys');
  const found = await connection
    .call(methods.Lease.LeaseTimeToLive, { ID, keys }, session.deadline)
    .catch(notConnected);
  const { header, TTL, grantedTTL } = found;
  const { isHex } = session;
  session.show({
    ...headerAnswer(header, {
      id: BigInt.asIntN(64, found.ID),
      ttl: TTL,
      'granted-ttl': grantedTTL,
      keys: found.keys.length === 0 ? null : found.keys.map((key) => base64(key)),
    }),
    simple: () => [timeToLiveLine(found, keys)],
    fields: () => [
      ...headerFields(header, isHex),
      `"ID" : ${leaseText(found.ID, isHex)}`,
      `"TTL" : ${TTL}`,
      `"GrantedTTL" : ${grantedTTL}`,
      ...found.keys.map((key) => `"Key" : ${quoted(key)}`),
    ],
  });
}

function timeToLiveLine(found: LeaseTimeToLiveResponse, withKeys: boolean): string {
  const { ID, TTL, grantedTTL, keys } = found;
  if (grantedTTL === 0 && TTL === -1) return `lease ${leaseHex(ID)} already expired`;
  const times = `granted with TTL(${grantedTTL}s), remaining(${TTL}s)`;
  const attached = withKeys ? `, attached keys([${keys.map(textOf).join(' ')}])` : '';
  return `lease ${leaseHex(ID)} ${times}${attached}`;
}

async function runList({ session }: Call): Promise<void> {
  const connection = await session.connect();
  const { header, leases } = await connection
    .call(methods.Lease.LeaseLeases, {}, session.deadline)
    .catch(notConnected);
  const { isHex } = session;
  session.show({
    ...headerAnswer(header, { leases: leases.map(({ ID }) => ({ id: BigInt.asIntN(64, ID) })) }),
    simple: () => [`found ${leases.length} leases`, ...leases.map(({ ID }) => leaseHex(ID))],
    fields: () => [
      ...headerFields(header, isHex),
      ...leases.map(({ ID }) => `"ID" : ${leaseText(ID, isHex)}`),
    ],
  });
}

async function runKeepAlive({ args, flags, session }: Call): Promise<void> {
  const id = leaseId(onlyArgument(args, 'lease keep-alive command needs lease ID as argument'));
  const connection = await session.connect();
  if (flags.isOn('once')) {
    const renewed = await renewOnce(connection, id, session.deadline).catch(notConnected);
    if (renewed.TTL > 0) return session.show(renewedAnswer(renewed, session.isHex));
    throw new Failure(exitCodes.badConnection, etcdMessage('LeaseNotFound'));
  }
  for await (const renewed of renewals(connection, id)) {
    session.show(renewedAnswer(renewed, session.isHex));
  }
  if (session.form === 'simple') {
    session.output.lines([`lease ${leaseHex(id)} expired or revoked.`]);
  }
}

function renewedAnswer({ header, ID, TTL }: LeaseKeepAliveResponse, isHex: boolean): Answer {
  return {
    ...headerAnswer(header, { ID: BigInt.asIntN(64, ID), TTL }),
    simple: () => [`lease ${leaseHex(ID)} keepalived with TTL(${TTL})`],
    fields: () => [
      ...headerFields(header, isHex),
      `"ID" : ${leaseText(ID, isHex)}`,
      `"TTL" : ${TTL}`,
    ],
  };
}

/**
 * etcdctl inlines the header's fields in these responses, and prints only the header as protobuf.
 */
function headerAnswer(
  header: ResponseHeader | undefined,
  values: Readonly<Record<string, unknown>>,
): Pick<Answer, 'json' | 'protobuf'> {
  const shown = goJson('etcdserverpb.ResponseHeader', header ?? {});
  return {
    json: { value: { ...shown, ...values } },
    protobuf: () => encodeResponseHeader(header ?? {}),
  };
}

function onlyArgument(args: readonly string[], refusal: string): string {
  const [only, ...more] = args;
  if (only === undefined || more.length > 0) throw badArguments(refusal);
  return only;
}

function leaseId(text: string): bigint {
  const id = parseInteger(text, 16, 'Int');
  if ('value' in id) return id.value;
  throw badArguments(`bad lease ID arg (${id.error}), expecting ID in Hex`);
}

function failedTo(what: string): (error: Error) => never {
  return (error) => {
    throw new Failure(exitCodes.error, `failed to ${what} lease (${error.message})`, true, error);
  };
}

function notConnected(error: Error): never {
  throw new Failure(exitCodes.badConnection, error.message, true, error);
}
