import { parseInteger, quoted } from '../../base/text/go-text.ts';
import { formatTable } from '../../base/text/table.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import { type Answer, headerFields, unsigned } from '../../command-support/terminal/answer.ts';
import { goJson } from '../../command-support/terminal/go-json.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  encodeMemberAddResponse,
  encodeMemberListResponse,
  encodeMemberPromoteResponse,
  encodeMemberRemoveResponse,
  encodeMemberUpdateResponse,
  type Member,
  type MemberAddResponse,
  type MemberListResponse,
  type ResponseHeader,
} from '../../proto/generated/etcdserverpb.ts';
import { formatId } from '../../proto/ids.ts';
import { isSerializable } from '../keys/get.ts';

const peerUrls = { name: 'peer-urls', type: 'text' } as const;

export const member: CommandBody = {
  commands: [
    {
      name: 'add',
      usage: '<memberName> [options]',
      about: 'Adds a member, which can then be started',
      flags: [
        { name: 'learner', type: 'bool', about: 'Add a learner, which cannot vote until promoted' },
        { ...peerUrls, about: 'Comma-separated peer URLs of the new member' },
      ],
      run: runAdd,
    },
    {
      name: 'list',
      about: 'Prints all members',
      details: `Prints all members: id, whether it has started, name, peer URLs, client URLs, and
whether it is a learner.`,
      flags: [
        {
          name: 'consistency',
          type: 'text',
          initial: 'l',
          about: 'l: linearizable; s: serializable (local, possibly stale)',
        },
      ],
      run: runList,
    },
    {
      name: 'promote',
      usage: '<memberID>',
      about: 'Promotes a learner to a voter',
      run: async (call) => {
        const ID = memberId(call.args);
        const { session } = call;
        const promoted = await (await session.connect()).call(
          methods.Cluster.MemberPromote,
          { ID },
          session.deadline,
        );
        const done = `promoted in cluster ${wideId(promoted.header?.clusterId)}`;
        session.show({
          ...membersAnswer('MemberPromoteResponse', promoted, session.isHex),
          simple: () => [`Member ${wideId(ID)} ${done}`],
          protobuf: () => encodeMemberPromoteResponse(promoted),
        });
      },
    },
    {
      name: 'remove',
      usage: '<memberID>',
      about: 'Removes a member from the cluster',
      run: async (call) => {
        const ID = memberId(call.args);
        const { session } = call;
        const removed = await (await session.connect()).call(
          methods.Cluster.MemberRemove,
          { ID },
          session.deadline,
        );
        const done = `removed from cluster ${wideId(removed.header?.clusterId)}`;
        session.show({
          ...membersAnswer('MemberRemoveResponse', removed, session.isHex),
          simple: () => [`Member ${wideId(ID)} ${done}`],
          protobuf: () => encodeMemberRemoveResponse(removed),
        });
      },
    },
    {
      name: 'update',
      usage: '<memberID> [options]',
      about: "Updates a member's peer URLs",
      flags: [{ ...peerUrls, about: 'Comma-separated new peer URLs' }],
      run: runUpdate,
    },
  ],
};

async function runAdd({ args, flags, session }: Call): Promise<void> {
  const [name, ...more] = args;
  if (name === undefined) throw badArguments('member name not provided');
  if (more.length > 0) {
    const urls = args.filter((word) => word.toLowerCase().startsWith('http'));
    const meant = urls.map((url) => `, did you mean --peer-urls=${url}`);
    throw badArguments(`too many arguments${meant.join('')}`);
  }
  const peerURLs = wantedUrls(flags.text('peer-urls'));
  const connection = await session.connect();
  checkUrls(peerURLs);
  const request = { peerURLs, isLearner: flags.isOn('learner') };
  const added = await connection.call(methods.Cluster.MemberAdd, request, session.deadline);
  session.show({
    ...membersAnswer('MemberAddResponse', added, session.isHex),
    simple: () => addedLines(added, name, peerURLs),
    protobuf: () => encodeMemberAddResponse(added),
  });
}

/** The output of `member add`, including the settings for starting the new member. */
function addedLines(added: MemberAddResponse, name: string, peerURLs: readonly string[]): string[] {
  const { ID = 0n, isLearner = false } = added.member ?? {};
  const how = isLearner ? ' as learner ' : ' ';
  const cluster = added.members.flatMap((one) =>
    one.peerURLs.map((url) => `${one.ID === ID ? name : one.name}=${url}`),
  );
  return [
    `Member ${wideId(ID)} added${how}to cluster ${wideId(added.header?.clusterId)}`,
    '',
    `ETCD_NAME=${quoted(name)}`,
    `ETCD_INITIAL_CLUSTER=${quoted(cluster.join(','))}`,
    `ETCD_INITIAL_ADVERTISE_PEER_URLS=${quoted(peerURLs.join(','))}`,
    'ETCD_INITIAL_CLUSTER_STATE="existing"',
  ];
}

async function runUpdate({ args, flags, session }: Call): Promise<void> {
  const ID = memberId(args);
  const peerURLs = wantedUrls(flags.text('peer-urls'));
  const connection = await session.connect();
  checkUrls(peerURLs);
  const updated = await connection.call(
    methods.Cluster.MemberUpdate,
    { ID, peerURLs },
    session.deadline,
  );
  const done = `updated in cluster ${wideId(updated.header?.clusterId)}`;
  session.show({
    ...membersAnswer('MemberUpdateResponse', updated, session.isHex),
    simple: () => [`Member ${wideId(ID)} ${done}`],
    protobuf: () => encodeMemberUpdateResponse(updated),
  });
}

async function runList({ flags, session }: Call): Promise<void> {
  const linearizable = !isSerializable(flags.text('consistency'));
  const connection = await session.connect();
  const list = await connection.call(
    methods.Cluster.MemberList,
    { linearizable },
    session.deadline,
  );
  const { isHex } = session;
  session.show({
    ...membersAnswer('MemberListResponse', list, isHex),
    simple: () => list.members.map((one) => memberCells(one).join(', ')),
    fields: () => listFields(list, isHex),
    table: () => formatTable(titles, list.members.map(memberCells)),
    protobuf: () => encodeMemberListResponse(list),
  });
}

const titles = ['ID', 'Status', 'Name', 'Peer Addrs', 'Client Addrs', 'Is Learner'];

function memberCells({ ID, name, peerURLs, clientURLs, isLearner }: Member): string[] {
  const state = name === '' ? 'unstarted' : 'started';
  const urls = [peerURLs.join(','), clientURLs.join(',')];
  return [formatId(ID), state, name, ...urls, String(isLearner)];
}

function listFields({ header, members }: MemberListResponse, isHex: boolean): string[] {
  return [
    ...headerFields(header, isHex),
    ...members.flatMap(({ ID, name, peerURLs, clientURLs, isLearner }) => [
      `"ID" : ${isHex ? formatId(ID) : unsigned(ID)}`,
      `"Name" : ${quoted(name)}`,
      ...peerURLs.map((url) => `"PeerURL" : ${quoted(url)}`),
      ...clientURLs.map((url) => `"ClientURL" : ${quoted(url)}`),
      `"IsLearner" : ${isLearner}`,
      '',
    ]),
  ];
}

type Members = {
  readonly header: ResponseHeader | undefined;
  readonly member?: Member | undefined;
  readonly members: readonly Member[];
};

/**
 * With `--hex`, the JSON has the ids as hexadecimal strings. In etcdctl only the `member` commands
 * do that.
 */
function membersAnswer(type: string, answer: Members, isHex: boolean): Pick<Answer, 'json'> {
  const full = `etcdserverpb.${type}`;
  if (!isHex) return { json: { type: full, message: answer } };
  const { header, member: one, members } = answer;
  const shown = goJson('etcdserverpb.ResponseHeader', header ?? {});
  const ids = {
    cluster_id: formatId(header?.clusterId ?? 0n),
    member_id: formatId(header?.memberId ?? 0n),
  };
  const hexMember = (found: Member): object => ({
    ID: formatId(found.ID),
    ...goJson('etcdserverpb.Member', { ...found, ID: 0n }),
  });
  return {
    json: {
      value: {
        header: { ...shown, ...ids },
        ...(one === undefined ? {} : { member: hexMember(one) }),
        members: members.map(hexMember),
      },
    },
  };
}

/** Pads an id with leading spaces to sixteen characters. */
function wideId(id = 0n): string {
  return formatId(id).padStart(16);
}

function memberId(args: readonly string[]): bigint {
  const [text, ...more] = args;
  if (text === undefined || more.length > 0) throw badArguments('member ID is not provided');
  const id = parseInteger(text, 16, 'Uint');
  if ('value' in id) return id.value;
  throw badArguments(`bad member ID arg (${id.error}), expecting ID in Hex`);
}

function wantedUrls(text: string): readonly string[] {
  if (text === '') throw badArguments('member peer urls not provided');
  return text.split(',');
}

/** Validates URLs before sending the request, as etcd's client does. */
function checkUrls(urls: readonly string[]): void {
  for (const url of urls.map((text) => text.trim())) {
    const [, scheme = '', rest = ''] = /^([a-z][a-z0-9+.-]*):\/\/(.*)$/i.exec(url) ?? [];
    const wrong = (why: string): Failure => new Failure(exitCodes.error, `${why}: ${url}`);
    if (/^unixs?$/.test(scheme)) continue;
    if (!/^https?$/.test(scheme)) throw wrong('URL scheme must be http, https, unix, or unixs');
    const host = /^[^/?#]*/.exec(rest)?.[0] ?? '';
    if (!/:\d*$/.test(host)) throw wrong('URL address does not have the form "host:port"');
    if (rest.startsWith('/', host.length)) throw wrong('URL must not contain a path');
  }
}
