import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { count } from '../../../core/base/command/output.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import { systemClock as clock, HOUR_MS, MINUTE_MS } from '../../../core/base/time/index.ts';
import { readStoreDamage } from '../../../core/clients/store-client/index.ts';
import { printWarning } from '../../../core/inputs/data-files/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { repair, repairPairs, type StorePair, storeTargetSchema } from '../../../gateway/outputs/index.ts';
import { STORE_COPIES } from '../../../server/plan.ts';
import { awaitJob } from '../../clients/jobs.ts';
import { eachStore } from '../../clients/store-damage.ts';

const TIMEOUT_MS = 5_000;
/** Newer points may still be on their way to a store. */
const SETTLED_MS = 2 * MINUTE_MS;

/**
 * Prepares for the named nodes to leave. Checks the files of the stores that stay, and runs the repair job if they lack points. Warns
 * about what is still missing or cannot be compared, and resolves with whether there is evidence that readings would be lost.
 */
export async function warnOfOnlyCopies(data: string, names: readonly string[]): Promise<boolean> {
  const endpoints = loadEndpoints(resolve(data));
  const { store, stores = [], nodes, username, password } = endpoints;
  const all = stores.map(({ id }) => (id === 'store' ? 'node-1' : id.replace('store', 'node')));
  const leaving = all.filter((name) => names.includes(name));
  if (nodes === undefined || leaving.length === 0 || leaving.length === all.length) return false;
  const group = {
    members: stores.map(({ id, url }) => ({ name: id, url })),
    copies: Math.min(STORE_COPIES, all.length),
  };
  const target = { url: store.url, database: store.db, username, password, group, timeoutMs: HOUR_MS };
  const { pairs, sides } = repairPairs(storeTargetSchema.parse(target), [], { clock });
  const toMs = Math.floor(clock.wallMs()) - SETTLED_MS;
  try {
    const pings = await eachStore(endpoints, TIMEOUT_MS, (http) =>
      http.send({ method: 'GET', path: '/ping' }).catch(() => {}),
    );
    const online = sides.filter((_, at) => pings[at]);
    const staying = online.filter((side) => !leaving.includes(all[sides.indexOf(side)] as string));
    const offline = leaving.filter((name) => !pings[all.indexOf(name)]);
    if (offline.length > 0)
      printWarning(
        `${offline.join(', ')} did not respond, so it is unknown whether any readings are stored only there.`,
      );
    await Promise.all(staying.map((side) => side.check?.()));
    const due = pairs.filter(
      ({ from, to }) => online.includes(from) && !staying.includes(from) && staying.includes(to),
    );
    let missing = await countMissing(due, toMs);
    if (missing > 0) {
      io().stderr.write(
        `Another node lacks ${count(missing)} points that are on ${leaving.join(', ')}. Copying them.\n`,
      );
      await awaitJob({ data, json: true, name: 'repair', timeoutS: 3_600, wait: true }).catch((error) =>
        printWarning(messageOf(error)),
      );
      missing = await countMissing(due, toMs);
    }
    const damage = await eachStore(endpoints, TIMEOUT_MS, async (http, at) => (pings[at] ? readStoreDamage(http) : []));
    for (const problem of damage.flat()) printWarning(problem);
    const intact = staying.filter((side) => damage[sides.indexOf(side)]?.length === 0);
    // An offline node matters only if some points may have no intact replica among the others.
    const isAtRisk =
      missing > 0 ||
      (offline.length > 0 && intact.length < staying.length && all.length - intact.length >= group.copies);
    if (isAtRisk)
      printWarning(
        `${leaving.join(', ')} may hold the only copy of ${missing ? count(missing) : 'those'} points. Keep its data folder.`,
      );
    return isAtRisk;
  } catch (error) {
    printWarning(`it is unknown whether any readings are stored only on ${leaving.join(', ')}: ${messageOf(error)}`);
    return false;
  } finally {
    await Promise.all(sides.map((side) => side.close()));
  }
}

/** The most points that any pair's target lacks. */
async function countMissing(pairs: readonly StorePair[], toMs: number): Promise<number> {
  const options = { clock, signal: new AbortController().signal, span: [0, toMs], isDryRun: true } as const;
  const found = await Promise.all(pairs.map(({ from, to, ...filter }) => repair(from, to, { ...filter, ...options })));
  return Math.max(0, ...found.map(({ copied }) => copied));
}
