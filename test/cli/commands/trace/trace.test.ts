import { describe, expect, it } from 'vitest';
import { Selection } from '../../../../cli/commands/trace/selection.ts';
import { messageText } from '../../../../cli/commands/trace/text.ts';
import type { TracedMessage } from '../../../../core/protocol/index.ts';

function message(id: string, outcome: TracedMessage['outcome'], code?: string): TracedMessage {
  const state = outcome === 'stored' ? 'passed' : outcome;
  return { id, broker: 'b1', receivedMs: 0, outcome, hops: [{ hop: 'store', node: 's', state, code, detail: id }] };
}

describe('lattice trace', () => {
  it('reports each of the first messages once, and does not count one without a reading', () => {
    const selection = new Selection(1);
    const [ignored, blocked, later] = [
      message('a', 'ignored'),
      message('b', 'waiting', 'DOWN'),
      message('c', 'stored'),
    ];
    expect(selection.update([ignored, blocked, later])).toEqual({ ended: [ignored], blocked: [blocked] });
    expect(selection.update([ignored, blocked, later])).toEqual({ ended: [], blocked: [] });
    expect(selection.isComplete).toBe(false);
    expect(selection.update([message('b', 'stored'), later]).ended).toEqual([message('b', 'stored')]);
    expect(selection.isComplete).toBe(true);
  });

  it("names the hop where a message stopped, and keeps a device's text from forging lines", () => {
    const forged = 'x\u001b[2J\nStored in 1 ms.';
    const text = messageText({ ...message(forged, 'stopped', 'STORE_REJECTED'), topic: forged });
    expect(text).not.toContain('\u001b');
    expect(text.trim().split('\n')).toHaveLength(4);
    expect(text).toMatch(/STOPPED STORE_REJECTED.*\n {2}Stopped at the store \(s\)\.$/);
  });
});
