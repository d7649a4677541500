import { expect, it } from 'vitest';
import { findingsOf } from '../../../cli/offline/status/findings.ts';
import type { MeshStatus } from '../../../cli/offline/status/status.ts';
import { replicationLines } from '../../../cli/views/replication-lines.ts';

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
