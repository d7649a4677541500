import { expect, it } from 'vitest';
import { factText } from '../../../../core/protocol/wording/automation-text.ts';
import { OUTPUTS_MAX, Table } from '../../../../gateway/features/automations/core/table.ts';

it.each([
  [20, 100],
  [OUTPUTS_MAX, 6],
])('keeps all history of %i outputs in a snapshot, and the facts of the last %i entries', (count, kept) => {
  const table = new Table({ all: () => [] } as never);
  const history = Array.from({ length: 100 }, (_, atMs) => ({ atMs, reasonFact: { kind: 'paused' } }));
  for (let at = 0; at < count; at++) table.outputs.set(`plug-${at}`, { history } as never);
  for (const [, output] of table.snapshot(0).outputs) {
    expect(output.history.map(({ reasonFact }) => factText(reasonFact))).toEqual(
      history.map(() => 'paused: safe state'),
    );
    expect(output.history.filter(({ reasonFact }) => reasonFact.kind !== 'note')).toEqual(history.slice(-kept));
  }
});
