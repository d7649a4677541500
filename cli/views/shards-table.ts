import { count, table } from '../../core/base/command/output.ts';
import type { ShardsView } from '../../core/protocol/index.ts';
import type { MeshShards } from '../clients/mesh-shards.ts';

export interface ShardRow {
  shard: number;
  owner: string;
  standBy: string | null;
  next: string | null;
  /** Null while the owner is unreachable or has not applied the assignment. */
  devices: number | null;
  /** Readings that the owner has not written to the store yet. */
  lag: number | null;
}

export function shardRows({ map, gateways }: MeshShards): ShardRow[] {
  const accounts = new Map(gateways.map(({ id, sharding }) => [id, sharding.owned]));
  return map.shards.map(({ shard, owner, standBy, next }) => {
    const told = accounts.get(owner)?.find((each) => each.shard === shard);
    return {
      shard,
      owner,
      standBy: standBy ?? null,
      next: next ?? null,
      devices: told?.devices ?? null,
      lag: told?.account.buffered ?? null,
    };
  });
}

export function shardsText(shards: MeshShards, each: boolean): string {
  const rows = shardRows(shards);
  return [
    gatewaysTable(shards, rows),
    '',
    each ? eachTable(rows) : groupedTable(rows),
    '',
    `Shard map epoch ${count(shards.map.epoch)}, reported by ${shards.map.gateway}.`,
  ].join('\n');
}

function gatewaysTable({ map, gateways }: MeshShards, rows: readonly ShardRow[]): string {
  const names = [...new Set([...map.members, ...rows.map(({ owner }) => owner)])].sort();
  return table(
    ['GATEWAY', 'WEIGHT', 'OWNS', 'STANDBY', 'NEXT', 'DEVICES', 'LAG', ''],
    names.map((name) => {
      const owned = rows.filter(({ owner }) => owner === name);
      const sharding = gateways.find(({ id }) => id === name)?.sharding;
      const { set = 1, factor = 1 } = map.weights[name] ?? {};
      return [
        name,
        factor === 1 ? `${set}` : `${set} × ${factor}`,
        count(owned.length),
        count(rows.filter(({ standBy }) => standBy === name).length),
        count(rows.filter(({ next }) => next === name).length),
        sum(owned.map(({ devices }) => devices)),
        sum(owned.map(({ lag }) => lag)),
        remark(sharding?.epoch, name, map),
      ];
    }),
  );
}

/** `epoch` is the gateway's shard map epoch; undefined if the gateway is unreachable. */
function remark(epoch: number | undefined, name: string, map: ShardsView): string {
  if (epoch === undefined) return 'unreachable';
  // The gateway is partitioned, or has not received the new map yet.
  if (epoch < map.epoch) return `stale epoch ${count(epoch)}`;
  return map.members.includes(name) ? '' : 'leaving';
}

function groupedTable(rows: readonly ShardRow[]): string {
  const groups = Map.groupBy(rows, ({ owner, standBy, next }) => JSON.stringify([owner, standBy, next]));
  return table(
    ['OWNER', 'STANDBY', 'NEXT', 'SHARDS', ''],
    [...groups.values()]
      .map((group): [ShardRow, ShardRow[]] => [group[0] as ShardRow, group])
      .sort(([a], [b]) => (a.owner === b.owner ? a.shard - b.shard : a.owner < b.owner ? -1 : 1))
      .map(([{ owner, standBy, next }, group]) => [
        owner,
        standBy ?? 'NONE',
        next ?? '–',
        count(group.length),
        ranges(group.map(({ shard }) => shard)),
      ]),
  );
}

function eachTable(rows: readonly ShardRow[]): string {
  return table(
    ['SHARD', 'OWNER', 'STANDBY', 'NEXT', 'DEVICES', 'LAG'],
    rows.map(({ shard, owner, standBy, next, devices, lag }) => [
      `${shard}`,
      owner,
      standBy ?? 'NONE',
      next ?? '–',
      devices === null ? '–' : count(devices),
      lag === null ? '–' : count(lag),
    ]),
  );
}

/** Formats sorted numbers as 1-3 7 9-12. */
export function ranges(numbers: readonly number[]): string {
  const parts: [number, number][] = [];
  for (const number of numbers) {
    const last = parts.at(-1);
    if (last !== undefined && last[1] === number - 1) last[1] = number;
    else parts.push([number, number]);
  }
  return parts.map(([from, to]) => (from === to ? `${from}` : `${from}-${to}`)).join(' ');
}

function sum(values: readonly (number | null)[]): string {
  const known = values.filter((value) => value !== null);
  return known.length === 0 && values.length > 0 ? '–' : count(known.reduce((total, value) => total + value, 0));
}
