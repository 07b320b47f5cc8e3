import { flag, integer, listBy, openEnum, reported, text, texts, time } from '../schema.ts';

/** etcd recommends at most seven voters; more than nine is a typing error. */
const sizeMax = 9;

const member = reported('', {
  name: text('Name of the member.'),
  id: text('Member ID in hexadecimal; empty until etcd has assigned one.'),
  phase: openEnum(
    'Pending: no process yet. Joining: has not reported yet. Replacing: its volume is lost. ' +
      'Removing: no longer in the member list.',
    ['Pending', 'Joining', 'Learner', 'Ready', 'Unhealthy', 'Replacing', 'Removing'],
  ),
  role: openEnum('Its role in Raft.', ['leader', 'follower', 'learner', 'unknown']),
  version: text('The version that it reports.'),
  isHealthy: flag('Whether it is healthy.'),
  isLearner: flag('Whether it is a learner, which does not vote.'),
  isLeader: flag('Whether it is the leader.'),
  revision: integer('The revision of its store.'),
  raftTerm: integer('Its Raft term.'),
  raftIndex: integer('Its committed Raft index.'),
  raftAppliedIndex: integer('Its applied Raft index.'),
  dbSize: integer('Size of its database file, in bytes.'),
  dbSizeInUse: integer('The part of dbSize that holds data, in bytes.'),
  alarms: texts('Its active alarms, such as NOSPACE.'),
  templateHash: text('Hash of the template that it runs with.'),
  peerURL: text('Where the other members reach it; absent for a foreign member.').exactOptional(),
  clientURL: text('Where clients reach it; absent for a foreign member.').exactOptional(),
  workload: text('Its StatefulSet; absent for a foreign member.').exactOptional(),
  volume: text('Its volume.'),
  node: text('The node that its pod runs on.'),
  zone: text('The zone of that node; absent if it has none or cannot be read.').exactOptional(),
  reason: text('Why it is not Ready; empty when it is.'),
  state: openEnum(
    'Unready: it answers. Unseen: it may serve, but does not answer the operator. Down: it will ' +
      'not start by itself. Lost: its data is gone.',
    ['Healthy', 'Unready', 'Unseen', 'Starting', 'Down', 'Lost'],
  ).optional(),
  cause: openEnum('What keeps it from being healthy, if that is known.', [
    'Node',
    'Volume',
    'Data',
    'Crash',
    'Hang',
    'Memory',
    'Image',
    'Admission',
    'Scheduling',
    'Pod',
    'Network',
    'Disk',
  ]).optional(),
  since: time('Since when it has been in that state. A crash loop counts as one.').optional(),
  lastTransitionTime: time('When its phase last changed.'),
  promotedTime: time('When it became a voter, if it was seen as a learner.').exactOptional(),
  strandedSince: time(
    'Since when its node has been unresponsive, or no ready node could reach its volume.',
  ).exactOptional(),
  startedWith: text('When its process started, and with how many bytes of memory.').exactOptional(),
  defragmentedTime: time('When the operator last defragmented it.').exactOptional(),
});

const endpoints = reported('Where clients connect.', {
  client: text('URL of the client Service.'),
  members: texts('Client URLs of the single members.'),
  secret: text('The Secret with what a client needs for TLS.').exactOptional(),
});

export const membershipFields = {
  spec: {
    size: integer(
      'Voting members. Prefer odd sizes: an even size tolerates no more failures.',
      { minimum: 1, maximum: sizeMax },
      32,
    ).default(3),
  },
  status: {
    currentReplicas: integer('Members that have a workload, for the scale subresource.').default(0),
    readyReplicas: integer('Members that are ready.').default(0),
    ready: text(
      'Ready members and size, such as 2/3; 4/4 while more are ready than the size.',
    ).default(''),
    memberCount: integer("Members in etcd's own list, learners included.").default(0),
    leaderID: text('Member ID of the leader in hexadecimal; empty while unknown.').default(''),
    clusterID: text('Cluster ID in hexadecimal; empty until the cluster has formed.').default(''),
    selector: text("Label selector of the members' pods, for the scale subresource.").default(''),
    endpoints: endpoints.default({ client: '', members: [] }),
    members: listBy('Every member.', 'name', member.meta({ required: ['name'] })).default([]),
  },
};
