import assert from 'node:assert/strict';
import { test } from 'node:test';
import type {
  V1PersistentVolumeClaim,
  V1PersistentVolumeClaimStatus,
} from '@kubernetes/client-node';
import {
  clusterOf,
  type MemberOptions,
  streamOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { doing, formed, run } from '../../../../test/support/operator/reconcile-rows.ts';
import { conditionIn } from '../../api/conditions.ts';
import type { ObservedVolume } from '../../core/observed/storage.ts';
import type { ReconcileResult } from '../../core/pass.ts';
import { readReplacedVolumes, readVolume } from '../../kubernetes-client/read-objects.ts';
import { labelKeys } from '../../resources/labels.ts';

/** Volumes that are full, and drivers that refuse a size or expand only unused volumes. */

const gib = 1_024 ** 3;
const auto = { volumeSizeRequest: '8Gi', autoGrow: { max: '200Gi' } };
const justAbove8Gi = '8388609Ki';

/** A claim's status after the driver's error, as external-resizer writes it. */
function failure(
  code: string,
  storage = 'ControllerResizeInProgress',
): V1PersistentVolumeClaimStatus {
  const message = `failed to expand pvc with rpc error: code = ${code} desc = no`;
  const conditions = [{ type: 'ControllerResizeError', status: 'True', message }];
  return { conditions, allocatedResourceStatuses: { storage } };
}
const infeasible = failure('OutOfRange', 'ControllerResizeInfeasible');
const inUse = failure('FailedPrecondition');

function claim(request: string, capacity: string, status = {}): V1PersistentVolumeClaim {
  const spec = { storageClassName: 'fast', resources: { requests: { storage: request } } };
  return { spec, status: { phase: 'Bound', capacity: { storage: capacity }, ...status } };
}

function member(
  request: string,
  capacity = request,
  status = {},
  more: Partial<ObservedVolume> = {},
): MemberOptions {
  const {
    sizeRequest,
    bytes = 0,
    capacityBytes,
    className,
    resizeProblem,
    resizeFailure,
  } = readVolume(claim(request, capacity, status));
  const read = { sizeRequest, bytes, capacityBytes, className, resizeProblem, resizeFailure };
  return { workload: { volumeBytes: bytes }, volume: { ...read, hasGrown: true, ...more } };
}

function pass(spec: object, members: readonly MemberOptions[], more?: Parameters<typeof run>[2]) {
  const cluster = clusterOf({ size: members.length, storageSpec: auto, ...spec }, formed);
  return run(cluster, Object.fromEntries(members.map((one, at) => [`main-${at}`, one])), more);
}

function requests({ actions }: ReconcileResult): string {
  return actions.flatMap((one) => (one.kind === 'grow-volume' ? one.sizeRequest : [])).join();
}

/** main-0 reports that its file system, of this size, is nearly full. */
function full(sizeGib: number) {
  const stream = streamOf('main-0', 1n, 1n);
  return {
    streams: [
      { ...stream, last: stream.last && { ...stream.last, fullVolumeBytes: sizeGib * gib } },
    ],
  };
}

test('a nearly full volume grows far below its quota, within the limit and only with autoGrow', () => {
  const outcome = (autoGrow?: object) => {
    const result = pass({ storageSpec: { ...auto, autoGrow } }, [member('8Gi')], full(7.8));
    return [requests(result), conditionIn(result.status, 'StorageHealthy')?.reason];
  };
  assert.deepEqual(outcome({ max: '200Gi' }), ['10Gi', 'VolumeNearlyFull']);
  assert.deepEqual(outcome({ max: '9Gi' }), ['9Gi', 'VolumeNearlyFull']);
  assert.deepEqual(outcome({ max: '8Gi' }), ['', 'GrowthLimitReached']);
  assert.deepEqual(outcome(), ['', 'VolumeNearlyFull']);
});

test('a report from before an expansion never causes a second one', () => {
  for (const step of ['1%', '25%', '100%']) {
    for (const [size, fileSystemGib] of [
      ['96Mi', 0.08],
      ['300Mi', 0.23],
      ['100Gi', 98],
    ] as const) {
      const spec = { storageSpec: { volumeSizeRequest: size, autoGrow: { max: '1Ti', step } } };
      const grown = requests(pass(spec, [member(size)], full(fileSystemGib)));
      assert.notEqual(grown, '');
      assert.equal(requests(pass(spec, [member(grown)], full(fileSystemGib))), '');
    }
  }
});

test("an oversized disk grows beyond its capacity, and a node's full disk expands no claim", () => {
  assert.equal(requests(pass({}, [member('8Gi', '20Gi')], full(19.5))), '22Gi');
  assert.equal(requests(pass({}, [member('8Gi')], full(100))), '');
});

test('NOSPACE stays while its member has room neither on the volume nor in the store', () => {
  const alarmed = (id: number, dbSizeInUse: number, more = {}) => {
    const report = { dbSize: 100, dbSizeInUse, errors: [`memberID:${id} alarm:NOSPACE`] };
    return pass({ storageSpec: {} }, [{ report }, { report }, { report }], more);
  };
  const held = alarmed(1, 95, full(7.8));
  assert.equal(doing(held), 'nothing');
  assert.match(
    conditionIn(held.status, 'Available')?.message ?? '',
    /volume of main-0 is nearly full.*volumeSizeRequest/,
  );
  assert.equal(doing(alarmed(1, 95)), 'disarm-alarm main-0');
  assert.equal(doing(alarmed(1, 50, full(7.8))), 'disarm-alarm main-0');
  assert.equal(doing(alarmed(2, 95, full(7.8))), 'disarm-alarm main-1');
});

test('a refused size that is set back is withdrawn once, and that restarts no member', () => {
  const refused = member('100Gi', '8Gi', infeasible);
  assert.equal(requests(pass({}, [refused, member('8Gi')])), justAbove8Gi);
  assert.equal(requests(pass({}, [member(justAbove8Gi, '8Gi', infeasible)])), '');
  const storageSpec = { volumeSizeRequest: '20Gi' };
  assert.equal(requests(pass({ storageSpec }, [member('100Gi', '8Gi', infeasible)])), '20Gi');
  const done = { ...member(justAbove8Gi, '9Gi'), workload: { volumeBytes: 8 * gib } };
  assert.equal(doing(pass({}, [done])), 'nothing');
});

test('after an error that may pass, autoGrow keeps its request, and a person can lower one', () => {
  const limited = member('10Gi', '8Gi', failure('Internal'));
  const result = pass({}, [limited]);
  assert.equal(requests(result), '');
  assert.equal(conditionIn(result.status, 'StorageHealthy')?.reason, 'VolumeCannotGrow');
  for (const storageSpec of [{ volumeSizeRequest: '8Gi' }, { ...auto, autoGrow: { max: '9Gi' } }])
    assert.equal(requests(pass({ storageSpec }, [limited])), justAbove8Gi);
});

test('a request stays if it is needed, may still succeed, or is not for the operator to lower', () => {
  const refused = member('10Gi', '8Gi', infeasible);
  const refusedSize = { size: justAbove8Gi, why: 'field can not be less than previous value' };
  const results = [
    pass({ storageSpec: { volumeSizeRequest: '10Gi' } }, [refused]),
    pass({}, [{ ...refused, report: { dbSizeInUse: 3 * gib } }]),
    pass({}, [refused], full(7.8)),
    pass({}, [{ ...refused, report: false }]),
    pass({}, [member('10Gi', '8Gi')]),
    pass({}, [member('10Gi', '8Gi', inUse)]),
    pass({}, [member('10Gi', '8Gi', failure('Internal', 'NodeResizePending'))]),
    pass({}, [member('10Gi', '8Gi', infeasible, { hasGrown: false })]),
    pass({}, [member('10Gi', '8Gi', infeasible, { refusedSize })]),
  ];
  for (const [at, result] of results.entries()) assert.equal(requests(result), '', `case ${at}`);
});

test('a new member never inherits a refused size', () => {
  const learner = {
    workload: false,
    volume: false,
    pod: false,
    listed: { isLearner: true, name: '' },
  } as const;
  const newSize = (storageSpec: object, old: MemberOptions) =>
    pass({ storageSpec }, [old, learner]).actions.find((one) => one.kind === 'ensure-volume')
      ?.volume.sizeRequest;
  const refused = member('100Gi', '12Gi', infeasible);
  assert.equal(newSize(auto, refused), '12Gi');
  assert.equal(newSize({ volumeSizeRequest: '100Gi' }, refused), '12Gi');
  assert.equal(
    newSize(auto, { ...member('10Gi', '8Gi', infeasible), report: { dbSizeInUse: 3 * gib } }),
    '8Gi',
  );
  assert.equal(newSize(auto, member('100Gi', '12Gi', failure('Internal'))), '12Gi');
  // An older Kubernetes records no error in the claim.
  assert.equal(newSize(auto, member('1000Gi', '12Gi')), '12Gi');
  assert.equal(
    newSize({ volumeSizeRequest: '100Gi', storageClassName: 'large' }, refused),
    '100Gi',
  );
  assert.equal(newSize(auto, member('10Gi', '8Gi', inUse)), '10Gi');
});

test('a restore inherits the size that the old volumes had, not what they asked for', () => {
  const metadata = { labels: { [labelKeys.replaced]: 'c1' } };
  const [old] = readReplacedVolumes([{ metadata, ...claim('100Gi', '12Gi', infeasible) }]);
  assert.equal(old?.sizeRequest, '12Gi');
});

test("the driver's error is not reported once the disk has grown", () => {
  const status = failure('FailedPrecondition', 'NodeResizePending');
  assert.equal(readVolume(claim('10Gi', '8Gi', status)).resizeProblem, '');
});

const waiting = member('10Gi', '8Gi', inUse);
const down = { report: false, pod: { isReady: false } } as const;

function commands(...given: Parameters<typeof pass>): string {
  const { remedies = [] } = pass(...given).status;
  return remedies
    .flatMap(({ cause, command }) => (cause === 'VolumeCannotGrow' ? command : []))
    .join('\n');
}

test('an offline expansion gets a command for one member: one that is down first, the leader last', () => {
  const only = (name: string) =>
    new RegExp(
      `^.*Members":\\["${name}"].* pvc/data-${name}-0 --for.*; .*"fencedMembers":null}}'$`,
    );
  assert.match(commands({}, [waiting, waiting, waiting], { leader: 3n }), only('main-1'));
  assert.match(commands({}, [waiting, { ...waiting, ...down }, waiting]), only('main-1'));
  assert.match(commands({}, [waiting, member('10Gi'), member('10Gi')]), only('main-0'));
  assert.match(
    commands({}, [waiting, waiting]),
    /"hibernate":true.* pvc\/data-main-0-0 pvc\/data-main-1-0 .*"hibernate":null/,
  );
});

test('no command stops a second member, ends a stop of the spec, or answers another error', () => {
  assert.equal(commands({}, [waiting, waiting, { ...member('10Gi'), ...down }]), '');
  assert.equal(commands({ fencedMembers: ['main-1'] }, [waiting, waiting, waiting]), '');
  assert.equal(commands({ hibernate: true }, [waiting]), '');
  assert.equal(commands({}, [member('10Gi', '8Gi', failure('OutOfRange'))]), '');
});

test('an error whose code says nothing gets the command, with the condition under which it helps', () => {
  const { remedies = [] } = pass({}, [member('10Gi', '8Gi', failure('Internal'))]).status;
  assert.match(remedies[0]?.action ?? '', /^This helps only if the error says/);
  assert.match(remedies[0]?.command ?? '', /"hibernate":true/);
});
