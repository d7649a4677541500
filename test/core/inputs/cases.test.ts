import { describe, test } from 'vitest';
import { volatileStore } from '../../../core/inputs/declarations.ts';
import { createInputs, inputsSchema } from '../../../core/inputs/index.ts';
import { decodeMessage, issuesWithRanges, ReadingPoint, storedMetrics } from '../../../core/protocol/index.ts';
import { CASES, checkCase, type Outcome, payloadAt } from './cases.ts';
import { NOW_MS } from './support.ts';

const CONFIG = inputsSchema.parse({});

describe.each([
  ['in one process', false],
  ['with a restart before each message', true],
])('%s', (_, restarts) => {
  test.each(CASES.map((each) => [each.id, each] as const))('%s', (_, each) => {
    const store = volatileStore();
    let inputs = createInputs(CONFIG, store);
    const outcome: Outcome = { points: [], issues: [], fromMs: NOW_MS, toMs: NOW_MS };
    for (const { topic, payload: template } of each.messages) {
      if (restarts) inputs = createInputs(CONFIG, store);
      outcome.toMs += 1_000;
      const receivedMs = outcome.toMs;
      const payload = Buffer.from(payloadAt(template, receivedMs));
      const message = { topic, payload, receivedMs, account: each.account[0] as string };
      const updates = decodeMessage(message, { site: 'home', timeZone: 'UTC', trustedAccounts: [], inputs });
      for (const { site, device, reading, error } of updates) {
        if (error !== undefined) throw error;
        if (reading === undefined) continue;
        const [tsMs, issues] = [reading.tsMs ?? receivedMs, issuesWithRanges(reading) ?? []];
        const point = new ReadingPoint({ ...reading, site, device, tsMs, metrics: storedMetrics(reading) });
        const fields = Object.entries(point.fields).map(([name, value]) => [
          name,
          typeof value === 'string' ? value : Number(value),
        ]);
        outcome.points.push({ device, timeMs: tsMs, fields: Object.fromEntries(fields) });
        outcome.issues.push(...issues.map(({ field }) => ({ device, field })));
      }
    }
    checkCase(each, outcome);
  });
});
