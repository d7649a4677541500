import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { check, type Finding } from './checker.ts';
import { type History, timeline } from './history.ts';
import { type Plan, planOf, record } from './scenario.ts';
import type { Site } from './sites.ts';

/**
 * Defines a test for each seed. LATTICE_HISTORY_SEEDS, such as `7` or `1-50,90`, chooses others. LATTICE_HISTORY_MINUTES skips those that
 * have not begun by then. LATTICE_HISTORY_LOGS names a folder for each seed's whole history and its nodes' logs. `fixed` replaces parts
 * of every seed's plan.
 */
export function testHistories(
  file: string,
  seeds: string,
  newSite: (plan: Plan) => Promise<Site>,
  { concurrent = false, fixed = {} as Partial<Plan> } = {},
): void {
  const { LATTICE_HISTORY_SEEDS = seeds, LATTICE_HISTORY_MINUTES = 'Infinity', LATTICE_HISTORY_LOGS } = process.env;
  const endMs = performance.now() + Number(LATTICE_HISTORY_MINUTES) * 60_000;
  const plans = LATTICE_HISTORY_SEEDS.split(',').flatMap((range) => {
    const [first, last = first] = range.split('-').map(Number) as [number, number?];
    return Array.from({ length: last - first + 1 }, (_, index) => ({ ...planOf(first + index), ...fixed }));
  });
  for (const plan of plans)
    it(`seed ${plan.seed}: clients see one broker on ${plan.nodes} nodes with --ack ${plan.ack}`, {
      concurrent,
      timeout: 600_000,
    }, async ({ skip }) => {
      if (performance.now() > endMs) skip('LATTICE_HISTORY_MINUTES have passed');
      const site = await newSite(plan);
      const history = await record(plan, site).finally(() => site.destroy());
      const { violations, exceptions } = check(history);
      const byRule = Map.groupBy(violations, ({ rule }) => rule).values();
      const report = [...byRule].map((findings) => describe(findings, history));
      if (LATTICE_HISTORY_LOGS) {
        const { faults, connections, requests, messages, receipts } = history;
        const all = timeline(faults, [...connections, ...requests, ...messages, ...receipts]);
        const logs = site.nodes.map(({ stderr }, index) => `node ${index + 1}:\n${stderr}`);
        mkdirSync(LATTICE_HISTORY_LOGS, { recursive: true });
        writeFileSync(
          join(LATTICE_HISTORY_LOGS, `seed-${plan.seed}.txt`),
          [...report, JSON.stringify(exceptions), ...all, ...logs].join('\n'),
        );
      }
      const repeat = `Repeat with: LATTICE_HISTORY_SEEDS=${plan.seed} npx vitest run ${file}`;
      if (violations.length > 0) expect.fail([...report, repeat].join('\n\n'));
      expect(history.receipts.length).toBeGreaterThan(history.messages.length);
    });
}

/** The first violation of a rule, with the faults and the connections of its clients. */
function describe(findings: Finding[], history: History): string {
  const { rule, clients, text, events } = findings[0] as Finding;
  const counts = [...Map.groupBy(findings, (each) => each.clients.join('+'))].map(
    ([name, { length }]) => `${length} ${name}`,
  );
  const plans = history.clients.filter(({ name }) => clients.includes(name)).map((each) => JSON.stringify(each));
  const own = history.connections.filter(({ client }) => clients.includes(client));
  // Of several refused attempts in a row, the first is enough.
  const connections = own.filter((each, index) => each.acceptedMs ?? each.end ?? own[index - 1]?.acceptedMs);
  return [
    `VIOLATED ${rule} (${counts.join(', ')}): ${clients} ${text}`,
    ...plans,
    ...timeline(history.faults, [...connections, ...events]),
  ].join('\n');
}
