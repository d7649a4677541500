import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { count, oneLine, table } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { DELIVERY, ENTRY_HEADER } from '../../../core/operations/delivery.ts';
import type { DeliveryGap } from '../../../core/protocol/index.ts';
import { acknowledgeStoreGap, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { printJson } from '../../clients/site.ts';
import { acceptStoreDamage } from '../../clients/store-damage.ts';
import { auditedOrDeferred } from '../../offline/audit-log.ts';
import { fullStatus, type MeshStatus } from '../../offline/status/status.ts';
import { acknowledgeNodeDamage, DAMAGE_GAP, nodeDamage } from './damage.ts';

interface Options {
  data: string;
  json: boolean;
}

/** Readings that were written to the store and are missing from it. Their times are unknown. */
const STORE_GAP = { id: 'store', node: 'store', cause: 'MISSING_FROM_STORE', fromMs: 0, toMs: 0, devices: [] };

export async function listGaps({ data, json }: Options): Promise<number> {
  const gaps = gapsOf(await fullStatus(resolve(data)), resolve(data));
  const time = (ms: number): string => (ms > 0 ? new Date(ms).toISOString() : 'unknown');
  const rows = gaps.map((gap) => [
    gap.id,
    gap.acknowledged ? 'acknowledged' : 'OPEN',
    gap.cause,
    gap.count === null ? 'unknown' : count(gap.count),
    time(gap.fromMs),
    time(gap.toMs),
    oneLine(gap.devices.join(', '), 60),
  ]);
  if (json) printJson({ gaps });
  else if (rows.length === 0) io().stdout.write('No gaps.\n');
  else io().stdout.write(`${table(['ID', 'STATE', 'CAUSE', 'READINGS', 'FROM', 'TO', 'DEVICES'], rows)}\n`);
  return EXIT.ok;
}

/** Throws USAGE, UNREACHABLE. */
export async function acknowledgeGaps(
  options: Options & { ids: string[]; all: boolean; reason?: string | undefined },
): Promise<number> {
  const { ids, all, reason } = options;
  if (all === ids.length > 0) throw new LatticeError('USAGE', 'Specify either gap ids or --all.');
  const dataDir = resolve(options.data);
  const mesh = await fullStatus(dataDir);
  const gaps = gapsOf(mesh, dataDir);
  const unknown = ids.find((id) => !gaps.some((gap) => gap.id === id));
  if (unknown === DAMAGE_GAP.id) {
    throw new LatticeError('USAGE', `No damage is recorded in ${dataDir}. Run this on the node that reports it.`);
  }
  if (unknown !== undefined) throw new LatticeError('USAGE', `There is no gap ${unknown}; see \`lattice gap list\`.`);
  const chosen = gaps.filter(({ id, acknowledged }) => !acknowledged && (all || ids.includes(id)));
  const { storeProblems = [] } = mesh;
  const acknowledged = chosen.map(({ id }) => id);
  const details = {
    gaps: chosen.map((gap) => ({ id: gap.id, cause: gap.cause, count: gap.count })),
    missing: mesh.account.missing,
    ...(acknowledged.includes(DAMAGE_GAP.id) && { damage: [...nodeDamage(dataDir), ...storeProblems] }),
    ...(reason === undefined ? {} : { reason }),
  };
  await auditedOrDeferred(dataDir, { act: DELIVERY.acknowledgeGaps.audit, details }, async (entry) => {
    // The command also changes this node's files and the stores, so it writes one entry for all of that.
    const headers = { [ENTRY_HEADER]: String(entry ?? '') };
    const endpoints = loadEndpoints(dataDir);
    for (const at of endpoints.gateways.filter(({ id }) => mesh.gateways.some((up) => up.id === id))) {
      await callGateways(endpoints, DELIVERY.acknowledgeGaps, { at, headers, body: { ids: all ? 'all' : ids } });
    }
    const isStoreDamage = acknowledged.includes(DAMAGE_GAP.id) && storeProblems.length > 0;
    if (isStoreDamage) await acceptStoreDamage(endpoints);
    // Also acknowledges the store's missing readings, since accepting the damage lowers its count unless another store had them.
    if (isStoreDamage) await acknowledgeStoreGap(dataDir, (await fullStatus(dataDir)).storeLacks ?? 0);
    else if (acknowledged.includes(STORE_GAP.id)) await acknowledgeStoreGap(dataDir, mesh.storeLacks ?? 0);
    if (acknowledged.includes(DAMAGE_GAP.id)) await acknowledgeNodeDamage(dataDir);
  });
  if (options.json) printJson({ acknowledged });
  else io().stdout.write(`Acknowledged ${count(chosen.length)} ${chosen.length === 1 ? 'gap' : 'gaps'}.\n`);
  return EXIT.ok;
}

function gapsOf(mesh: MeshStatus, dataDir: string): DeliveryGap[] {
  const { gateways, gatewaysDown, delivery, storeLacks = 0, storeLacksAcknowledged = 0 } = mesh;
  if (gateways.length === 0) throw new LatticeError('UNREACHABLE', 'No gateway responded.');
  for (const { id } of gatewaysDown) io().stderr.write(`Warning: ${id} is unreachable and may know of more gaps.\n`);
  const ofStore = { ...STORE_GAP, count: storeLacks, acknowledged: storeLacks <= storeLacksAcknowledged };
  return [
    ...(delivery?.gaps ?? []),
    ...(storeLacks > 0 ? [ofStore] : []),
    ...(nodeDamage(dataDir).length > 0 || mesh.storeProblems?.length ? [DAMAGE_GAP] : []),
  ];
}
