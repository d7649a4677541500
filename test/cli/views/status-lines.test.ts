import { expect, it } from 'vitest';
import { findingsOf } from '../../../cli/offline/status/findings.ts';
import type { MeshStatus } from '../../../cli/offline/status/status.ts';
import { limitLines, replicationLines, retainedLines, stateLines } from '../../../cli/views/status-lines.ts';
import type { StateStatus } from '../../../core/protocol/index.ts';
import { brokerHealth } from '../../dashboards/support/mesh.ts';

it('names a limit from 80% of it', () => {
  const limits = [79, 80].map((used) => ({ name: 'devices', used, max: 100, advice: 'add memory' }));
  expect(limitLines([{ id: 'old' }, { id: 'a', limits }])).toEqual(['Limit    a has 80 of 100 devices; add memory']);
  expect(limitLines([], { used: 9, max: 10 })[0]).toMatch(/the store has 9 of 10 series; .*store.limits.seriesMax/);
});

const broker = (id: string, state?: string, links = [{}]) =>
  ({
    id,
    node: id,
    links,
    replication: state && { state, reason: 'b3 is unreachable' },
  }) as MeshStatus['brokers'][number];
const findings = (...brokers: MeshStatus['brokers']): string[] => findingsOf({ brokers, gateways: [] });

it('mentions --ack replicated to a site of several nodes, without a finding', () => {
  expect(replicationLines(undefined, [broker('b1')])).toEqual([]);
  expect(replicationLines('local', [broker('b1')])).toEqual([expect.stringContaining('serve --ack replicated')]);
  expect(findings(broker('b1'), broker('b2'))).toEqual([]);
});

it('names each broker that has no second copy', () => {
  expect(replicationLines('replicated', [broker('b1', 'replicated')])).toEqual([expect.stringContaining('two nodes')]);
  const brokers = [broker('b1', 'single'), broker('b2', 'stopped'), broker('b4'), broker('b5', 'replicated')];
  const lines = replicationLines('replicated', brokers);
  expect(lines).toEqual([
    'b1 acknowledges with one copy: b3 is unreachable.',
    'b2 refuses devices until it has a second copy: b3 is unreachable.',
    'b4 acknowledges with one copy: it does not run with ack replicated.',
  ]);
  expect(findings(...brokers)).toEqual([lines[1], lines[0]]);
  expect(findings(broker('b1', 'single', []))).toEqual([]);
});

it('names the brokers that are nearly full or have refused retained messages', () => {
  const broker = (node: string, retainedBytes: number, retainedRefusedTotal: number) =>
    brokerHealth(node, [], { retained: 2, retainedBytes, retainedBytesMax: 10_240, retainedRefusedTotal });
  expect(retainedLines([broker('b1', 2_048, 0), brokerHealth('older', [])])).toEqual([]);
  expect(retainedLines([broker('b1', 9_216, 0), broker('b2', 2_048, 3)])).toEqual([
    'b1 retains 2 messages, 9.0 KiB of 10.0 KiB; 0 were delivered but not retained.',
    'b2 retains 2 messages, 2.0 KiB of 10.0 KiB; 3 were delivered but not retained.',
    expect.stringContaining('limits.retainedBytesMax'),
  ]);
});

const well: StateStatus = {
  replica: 'home/a~1',
  isWhole: true,
  version: {},
  digest: '',
  docs: 34,
  entries: 183,
  removals: 2,
  logBytes: 1,
  checkpointBytes: 1,
  held: 0,
  waitsFor: [],
  peers: [],
  refused: 0,
  diverged: 0,
};

it('shows one line while healthy, and problems below it', () => {
  expect(stateLines([{ id: 'a' }])).toEqual([]);
  expect(
    stateLines([
      { id: 'a', state: well },
      { id: 'b', state: { ...well, docs: 30 } },
    ]),
  ).toEqual(['State    34 documents with 183 values, shared by 2 gateways; 2 tombstones']);
  expect(stateLines([{ id: 'a', state: { ...well, isWhole: false, refused: 1, diverged: 3 } }]).slice(1)).toEqual([
    '         a is catching up',
    '         a rejected 1 peer messages',
    '         a detected divergence 3 times',
  ]);
});
