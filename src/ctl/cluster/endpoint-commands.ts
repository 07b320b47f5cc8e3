import { bytesOf, quoted } from '../../base/text/go-text.ts';
import { formatGoDuration } from '../../base/text/go-values.ts';
import { humanBytes } from '../../base/text/human-bytes.ts';
import { formatTable } from '../../base/text/table.ts';
import { hasEtcdError } from '../../client/call-error.ts';
import { memberEndpoints } from '../../client/endpoint.ts';
import type { Flag, FlagValues } from '../../command-line/flag-values.ts';
import { exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import type { Session } from '../../command-support/session/session.ts';
import { headerFields, unsigned } from '../../command-support/terminal/answer.ts';
import { goJson } from '../../command-support/terminal/go-json.ts';
import { alarmName } from '../../proto/alarm-name.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { HashKVResponse, StatusResponse } from '../../proto/generated/etcdserverpb.ts';
import { formatId } from '../../proto/ids.ts';

export const clusterFlag: Flag = {
  name: 'cluster',
  type: 'bool',
  about: 'All members of the cluster, not only those of --endpoints',
};

export const endpoint: CommandBody = {
  flags: [clusterFlag],
  commands: [
    {
      name: 'hashkv',
      about: 'Prints a checksum of the keys of each endpoint',
      flags: [{ name: 'rev', type: 'integer', about: 'Up to this revision (0: the newest)' }],
      run: runHashKv,
    },
    { name: 'health', about: 'Checks the health of each endpoint', run: runHealth },
    {
      name: 'status',
      about: 'Prints the state of each endpoint',
      details: `Prints the state of each endpoint: endpoint, id, version, storage version, size of
the database, size in use, percentage not in use, quota, whether it leads, whether it is a learner,
raft term, raft index, applied index, errors, and the target of a downgrade.`,
      run: runStatus,
    },
  ],
};

/** The endpoints that a command should query individually. */
export async function targetEndpoints(
  session: Session,
  flags: FlagValues,
): Promise<readonly string[]> {
  const settings = await session.settings();
  if (!flags.isOn('cluster')) return settings.endpoints;
  const connection = await session.connect();
  try {
    const { deadline } = session;
    const { members } = await connection.call(
      methods.Cluster.MemberList,
      { linearizable: true },
      deadline,
    );
    return members.flatMap(({ clientURLs }) => memberEndpoints(clientURLs, settings));
  } catch (error) {
    const what = 'failed to fetch endpoints from etcd cluster member list';
    throw new Failure(exitCodes.error, `${what}: ${(error as Error).message}`, true, error);
  } finally {
    connection.close();
  }
}

type Health = {
  readonly endpoint: string;
  readonly health: boolean;
  readonly took: string;
  readonly error: string;
};

async function runHealth({ flags, session }: Call): Promise<void> {
  const endpoints = await targetEndpoints(session, flags);
  const all = await Promise.all(endpoints.map((one) => healthOf(one, session)));
  const healthy = all.filter(({ error }) => error === '');
  const unhealthy = all.filter(({ error }) => error !== '');
  if (session.form === 'simple') {
    for (const { endpoint: name, error } of unhealthy) {
      session.output.complaint(`${name} is unhealthy: failed to commit proposal: ${error}`);
    }
  }
  const healthyWords = 'is healthy: successfully committed proposal: took =';
  session.show({
    simple: () => healthy.map(({ endpoint: name, took }) => `${name} ${healthyWords} ${took}`),
    fields: () => all.flatMap(healthFields),
    table: () => formatTable(['endpoint', 'health', 'took', 'error'], all.map(healthCells)),
    json: {
      value: all.map(({ error, ...rest }) => (error === '' ? rest : { ...rest, error })),
    },
  });
  if (unhealthy.length > 0) throw new Failure(exitCodes.error, 'unhealthy cluster');
}

/** An endpoint is healthy if a linearizable read succeeds and no alarm is active. */
async function healthOf(name: string, session: Session): Promise<Health> {
  const failed = (error: unknown, took: string): Health => {
    return { endpoint: name, health: false, took, error: (error as Error).message };
  };
  let connection: Awaited<ReturnType<Session['connect']>>;
  try {
    connection = await session.connect([name]);
  } catch (error) {
    return failed(error, '');
  }
  const startedAt = performance.now();
  try {
    const deadline = session.deadlineFromNow();
    await connection
      .call(methods.KV.Range, { key: bytesOf('health') }, deadline)
      .catch((error: unknown) => {
        // "Permission denied" still shows that the cluster is serving.
        if (!hasEtcdError(error, 'PermissionDenied')) throw error;
      });
    const answered = elapsedText(startedAt);
    const { alarms } = await connection.call(methods.Maintenance.Alarm, {}, deadline).catch(() => {
      return { alarms: undefined };
    });
    if (alarms === undefined) return failed(new Error('Unable to fetch the alarm list'), answered);
    const names = alarms.map(({ alarm }) => `${alarmName(alarm)} `).join('');
    if (names !== '') return failed(new Error(`Active Alarm(s): ${names}`), answered);
    return { endpoint: name, health: true, took: answered, error: '' };
  } catch (error) {
    return failed(error, elapsedText(startedAt));
  } finally {
    connection.close();
  }
}

function healthFields({ endpoint: name, health, took, error }: Health): string[] {
  const lines = [`"Health" : ${health}`, `"Took" : ${took}`, `"Error" : ${error}`, ''];
  return [`"Endpoint" : ${quoted(name)}`, ...lines];
}

function healthCells({ endpoint: name, health, took, error }: Health): string[] {
  return [name, String(health), took, error];
}

type Answered<R> = { readonly endpoint: string; readonly answer: R };
type Asked<R> = { readonly answers: readonly Answered<R>[]; readonly lastError: Error | undefined };

/** Queries the endpoints in turn and prints an error for each one that fails. */
async function askEach<R>(
  { flags, session }: Call,
  what: string,
  ask: (connection: Awaited<ReturnType<Session['connect']>>, deadline: number) => Promise<R>,
): Promise<Asked<R>> {
  const answers: Answered<R>[] = [];
  let lastError: Error | undefined;
  for (const name of await targetEndpoints(session, flags)) {
    const connection = await session.connect([name]);
    try {
      answers.push({ endpoint: name, answer: await ask(connection, session.deadlineFromNow()) });
    } catch (error) {
      lastError = error as Error;
      const words = `Failed to get the ${what} of endpoint ${name} (${lastError.message})`;
      session.output.complaint(words);
    } finally {
      connection.close();
    }
  }
  return { answers, lastError };
}

async function runStatus(call: Call): Promise<void> {
  const { answers, lastError } = await askEach(call, 'status', (connection, deadline) =>
    connection.call(methods.Maintenance.Status, {}, deadline),
  );
  const { session } = call;
  session.show({
    simple: () => answers.map((one) => statusCells(one).join(', ')),
    fields: () => answers.flatMap((one) => statusFields(one, session.isHex)),
    table: () => formatTable(statusTitles, answers.map(statusCells)),
    json: { value: jsonOf(answers, 'Status', 'etcdserverpb.StatusResponse') },
  });
  if (lastError !== undefined) throw new Failure(exitCodes.error, lastError.message, false);
}

function jsonOf(answers: readonly Answered<object>[], name: string, type: string): unknown {
  if (answers.length === 0) return null;
  return answers.map((one) => ({ Endpoint: one.endpoint, [name]: goJson(type, one.answer) }));
}

const statusTitles: readonly string[] = [
  'endpoint',
  'ID',
  'version',
  'storage version',
  'db size',
  'in use',
  'percentage not in use',
  'quota',
  'is leader',
  'is learner',
  'raft term',
  'raft index',
  'raft applied index',
  'errors',
  'downgrade target version',
  'downgrade enabled',
];

function statusCells({ endpoint: name, answer }: Answered<StatusResponse>): string[] {
  const { header, dbSize, dbSizeInUse, downgradeInfo } = answer;
  const inUse = dbSize === 0 ? 100 : Math.trunc((dbSizeInUse * 100) / dbSize);
  const id = header?.memberId ?? 0n;
  return [
    name,
    formatId(id),
    answer.version,
    answer.storageVersion,
    humanBytes(dbSize),
    humanBytes(dbSizeInUse),
    `${100 - inUse}%`,
    humanBytes(answer.dbSizeQuota),
    String(answer.leader === id),
    String(answer.isLearner),
    String(answer.raftTerm),
    String(answer.raftIndex),
    String(answer.raftAppliedIndex),
    answer.errors.join(', '),
    downgradeInfo?.targetVersion ?? '',
    String(downgradeInfo?.enabled ?? false),
  ];
}

function statusFields({ endpoint: name, answer }: Answered<StatusResponse>, isHex: boolean) {
  const { header, downgradeInfo } = answer;
  return [
    ...headerFields(header, isHex),
    `"Version" : ${quoted(answer.version)}`,
    `"StorageVersion" : ${quoted(answer.storageVersion)}`,
    `"DBSize" : ${answer.dbSize}`,
    `"DBSizeInUse" : ${answer.dbSizeInUse}`,
    `"DBSizeQuota" : ${answer.dbSizeQuota}`,
    `"Leader" : ${unsigned(answer.leader)}`,
    `"IsLearner" : ${answer.isLearner}`,
    `"RaftIndex" : ${answer.raftIndex}`,
    `"RaftAppliedIndex" : ${answer.raftAppliedIndex}`,
    `"Errors" : [${answer.errors.join(' ')}]`,
    `"Endpoint" : ${quoted(name)}`,
    `"DowngradeTargetVersion" : ${quoted(downgradeInfo?.targetVersion ?? '')}`,
    `"DowngradeEnabled" : ${downgradeInfo?.enabled ?? false}`,
    '',
  ];
}

async function runHashKv(call: Call): Promise<void> {
  const revision = call.flags.number('rev');
  const { answers, lastError } = await askEach(call, 'hash', (connection, deadline) =>
    connection.call(methods.Maintenance.HashKV, { revision }, deadline),
  );
  const { session } = call;
  const cells = ({ endpoint: name, answer }: Answered<HashKVResponse>): string[] => {
    return [name, String(answer.hash), String(answer.hashRevision)];
  };
  session.show({
    simple: () => answers.map((one) => cells(one).join(', ')),
    fields: () =>
      answers.flatMap(({ endpoint: name, answer }) => [
        ...headerFields(answer.header, session.isHex),
        `"Endpoint" : ${quoted(name)}`,
        `"Hash" : ${answer.hash}`,
        `"HashRevision" : ${answer.hashRevision}`,
        '',
      ]),
    table: () => formatTable(['endpoint', 'hash', 'hash revision'], answers.map(cells)),
    json: { value: jsonOf(answers, 'HashKV', 'etcdserverpb.HashKVResponse') },
  });
  if (lastError !== undefined) throw new Failure(exitCodes.error, lastError.message);
}

/** The time since `startedAt`, a `performance.now()` reading, as etcdctl prints it. */
export function elapsedText(startedAt: number): string {
  return formatGoDuration(performance.now() - startedAt);
}
