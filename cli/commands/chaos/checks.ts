import { LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { meshDelivery } from '../../../core/protocol/index.ts';
import type { CountingDevices, Publication } from '../../clients/counting-devices.ts';
import { eventually } from '../../clients/eventually.ts';
import { gatewayStatus } from '../../clients/gateway-api.ts';
import { type MeshStatus, meshStatus } from '../../offline/status/status.ts';
import { nodeDamage } from '../gap/damage.ts';
import { assertShardsBalanced, type LocalMesh, RECOVERY_TIMEOUT_MS, runCommand, statusOf } from './operations.ts';

/** One line of a drill's result. Without a goal it is informational. */
export interface Check {
  name: string;
  value: number;
  unit: string;
  goal: string;
  ok: boolean;
}

/** Compares what the devices sent with the store. `exempt` readings may be missing: their only copy was on a wiped disk. */
export async function fleetChecks(fleet: CountingDevices, exempt: ReadonlySet<Publication>): Promise<Check[]> {
  const { stored, missing, twice, mistimed } = await fleet.compare();
  const lost = missing.filter((sent) => !exempt.has(sent)).length;
  const acknowledged = fleet.sent.filter(({ acknowledgedMs }) => acknowledgedMs !== undefined).length;
  return [
    readings(`${fleet.prefix}: sent`, fleet.sent.length),
    readings(`${fleet.prefix}: acknowledged`, acknowledged, '> 0', acknowledged > 0),
    readings(`${fleet.prefix}: stored`, stored),
    readings(`${fleet.prefix}: lost with a broker's folder`, missing.length - lost),
    exactly(`${fleet.prefix}: acknowledged and not stored`, lost, 0),
    exactly(`${fleet.prefix}: stored twice`, twice.length, 0),
    exactly(`${fleet.prefix}: timestamp off by over 1 s`, mistimed.length, 0),
  ];
}

/** Checks that `lattice status` agrees with the store and reports each lost journal. */
export async function statusChecks(
  mesh: LocalMesh,
  lostJournals: number,
): Promise<{ status: MeshStatus; checks: Check[] }> {
  const status = await completeStatus(mesh);
  if (status.delivery === undefined) throw new LatticeError('UNREACHABLE', 'No gateway responds.');
  const { counts, gaps, storedRetries } = status.delivery;
  const damaged = nodeDamage(mesh.dataDir).length;
  const losses = lostJournals + damaged;
  if (losses > 0) await runCommand(mesh, 'gap', 'ack', '--all');
  // After a loss the store may hold more than was counted, because a broker's latest counts are lost with its journal.
  const uncounted = Number(status.storePoints) - (counts.stored - storedRetries);
  const isCounted = uncounted === 0 || (uncounted > 0 && losses > 0);
  const checks = [
    readings('status: retries counted as stored', storedRetries),
    readings('status: stored and not counted', uncounted, losses > 0 ? '>= 0' : '= 0', isCounted),
    exactly('status: queued, rejected or overwritten', counts.queued + counts.rejected + counts.overwritten, 0),
    { name: 'status: losses from damaged files', value: damaged, unit: '', goal: '', ok: true },
    // A damaged record that held readings is a gap too.
    exactly('status: gaps', gaps.length, Math.min(Math.max(gaps.length, lostJournals), losses), ''),
    exactly('status: exit code', Number(status.code), Math.min(losses, 1), ''),
    exactly('status: exit code after gap ack', Number((await completeStatus(mesh)).code), 0, ''),
  ];
  return { status, checks };
}

/** Checks that `lattice status` has exact counts for each wiped broker, from the copies of its journal. */
export function recoveryChecks({ delivery }: MeshStatus, wipes: number): Check[] {
  const recovered = delivery?.origins.filter((origin) => origin.recovered).length ?? 0;
  return [
    {
      name: 'status: journals recovered from a copy',
      value: recovered,
      unit: '',
      goal: `>= ${wipes}`,
      ok: recovered >= wipes,
    },
  ];
}

/** Throws unless each broker has reported current copies on all others after `sinceMs`, and no lost journal is still being read. */
export async function assertCopiesCurrent({ endpoints }: LocalMesh, sinceMs: number): Promise<void> {
  const { brokers, gateways, gatewaysDown } = await meshStatus(endpoints, systemClock);
  const all = endpoints.brokers.length;
  if (brokers.filter(({ atMs, replication }) => atMs > sinceMs && replication?.holders.length === all - 1).length < all)
    throw new Error("a broker's copies are not current");
  const origins = gateways.flatMap(({ delivery }) => delivery?.origins ?? []).filter(({ state }) => state !== 'up');
  if (gatewaysDown.length > 0 || origins.some(({ recovered, counts }) => recovered === false || counts.queued > 0))
    throw new Error('a lost journal has not been read from its copies');
}

/** Retries `status` until every process responds, since one can time out on a busy machine. Returns the last result otherwise. */
function completeStatus(mesh: LocalMesh): ReturnType<typeof statusOf> {
  const attempt = async (): ReturnType<typeof statusOf> => {
    const status = await statusOf(mesh);
    if (status.brokersDown.length + status.gatewaysDown.length > 0 || status.storeError !== undefined)
      throw new Error('a process did not respond');
    return status;
  };
  return eventually(attempt, RECOVERY_TIMEOUT_MS, 1_000).catch(() => statusOf(mesh));
}

/** Throws while a shard is moving or a reading is queued. */
export async function assertDrained(mesh: LocalMesh): Promise<void> {
  await assertShardsBalanced(mesh);
  const { endpoints } = mesh;
  for (const gateway of endpoints.gateways) {
    const delivery = meshDelivery([await gatewayStatus(endpoints, gateway)]);
    const drained = delivery?.origins.filter(({ state, counts }) => state === 'up' && counts.queued === 0);
    if (drained?.length !== endpoints.brokers.length)
      throw new Error(`${gateway.id} sees queued readings or an unreachable broker`);
  }
}

function readings(name: string, value: number, goal = '', ok = true): Check {
  return { name, value, unit: 'readings', goal, ok };
}

function exactly(name: string, value: number, goal: number, unit = 'readings'): Check {
  return { name, value, unit, goal: `= ${goal}`, ok: value === goal };
}
