import { io } from '../../core/base/command/io.ts';
import { replaceLine } from '../../core/base/command/terminal.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { systemClock as clock, delay } from '../../core/base/time/index.ts';
import { findAtGateways } from '../../core/clients/gateway-client/index.ts';
import { TOKENS } from '../../core/hub/history.ts';
import { printWarning } from '../../core/inputs/data-files/index.ts';
import { EDITS, type EditView } from '../../core/operations/edits.ts';
import { HUB } from '../../core/operations/hub.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { atAnyGateway, awaitReadings, externalStoreOf } from './site-records.ts';

const WAIT_MS = { poll: 250, max: 600_000 };
const isRunning = ({ state }: EditView): boolean => state === 'running';
const markOf = (edits: { id: string; state: string }[]): string =>
  edits.map(({ id, state }) => `${id} ${state}`).join();

/**
 * A fingerprint that changes when this hub starts, finishes or undoes an edit (deletion, rename or merge) sent by a connected site. An edit
 * that stays unfinished throughout the backup does no harm, since the site sends it again.
 */
async function hubMarkOf(endpoints: Endpoints): Promise<string> {
  if (externalStoreOf(endpoints)) return '';
  const found = await atAnyGateway(endpoints, (at) => findAtGateways(endpoints, HUB.deletions, { at }));
  // Ignores two kinds of edit unless they are undone (state other than `kept`): `records` changes only metadata such as prices, and
  // `correction`, which changes single readings, is routine on a large hub.
  const edits = found?.deletions.filter((one) => one.state !== 'kept' || !['records', 'correction'].includes(one.kind));
  if (!edits?.length) return '';
  const finished = await queryStore(endpoints, `SELECT count("edit") FROM "${TOKENS}"`).catch(() => []);
  return `${markOf(edits)} ${finished[0]?.values[0]?.[1]}`;
}

/**
 * Runs the backup function `copy`, and repeats it if device data was deleted, renamed or merged meanwhile, since only part of the backup
 * might reflect that edit. `copy` must call `verify` after its last read and before it commits. `verify` rejects if there was such an edit,
 * except in the last attempt, where it adds a note to `missing`.
 */
export async function betweenEdits<T>(
  endpoints: Endpoints,
  copy: (missing: Set<string>, verify: () => Promise<void>) => Promise<T>,
  attempts = 3,
): Promise<T> {
  const list = async () => (!externalStoreOf(endpoints) && (await findAtGateways(endpoints, EDITS.list))?.edits) || [];
  const missing = await awaitReadings(endpoints);
  let before = await list();
  if (before.some(isRunning)) replaceLine(io().stderr, 'Waiting for a deletion, rename or merge to finish');
  const endMs = clock.monotonicMs() + WAIT_MS.max;
  while (before.some(isRunning) && clock.monotonicMs() < endMs) before = await delay(clock, WAIT_MS.poll).then(list);
  replaceLine(io().stderr);
  const hubMark = await hubMarkOf(endpoints);
  const overlap = new LatticeError('BACKUP_FAILED', 'a deletion, rename or merge ran meanwhile; starting again');
  const verify = async (): Promise<void> => {
    const isSame = markOf(await list()) === markOf(before) && (await hubMarkOf(endpoints)) === hubMark;
    if (isSame && !before.some(isRunning)) return;
    if (attempts > 1) throw overlap;
    missing.add('part of a deletion, rename or merge that ran meanwhile');
  };
  return copy(missing, verify).catch((error: unknown) => {
    if (error !== overlap) throw error;
    printWarning(overlap.message);
    return betweenEdits(endpoints, copy, attempts - 1);
  });
}
