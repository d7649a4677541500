import { expect, it } from 'vitest';
import { retainedLines } from '../../../cli/views/retained-lines.ts';
import { brokerHealth } from '../../dashboards/support/mesh.ts';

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
