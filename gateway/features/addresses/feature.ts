import { isDeepStrictEqual } from 'node:util';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { messageOf } from '../../../core/base/errors/index.ts';
import { repeat, type Timer } from '../../../core/base/time/index.ts';
import { LOOPBACK } from '../../../core/site/local-mesh/index.ts';
import { isTrialFolder } from '../../../core/site/trial/index.ts';
import { defineFeature, type Finding, type Needs, type Running } from '../../wiring/index.ts';
import { deviceLabel } from '../alerts/index.ts';
import {
  ADDRESSES_KEY,
  type Addresses,
  addressesSchema,
  hasOnlyShrunk,
  type Loss,
  type Move,
  moveFinding,
  stateAfter,
  wasLastHeardAt,
  withNetwork,
} from './moves.ts';

const CHECK_MS = 10_000;

const NEEDS = ['cluster', 'deps', 'devices', 'livenessOf', 'state'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Reports the faults of the nodes' addresses and, on the leader, the devices that have not followed the site to a new one. */
export const addresses = defineFeature({ name: 'addresses', needs: NEEDS, start });

function start(site: Given): Running | undefined {
  const [{ clock, config, devices, log }, { network }, { agreement }] = [site, site.deps, site.cluster];
  if (!network || isTrialFolder(config.admin?.meshDir ?? config.dataDir)) return undefined;
  // Taken before the first reading, since the devices that do come back would make all others look long gone after a downtime.
  const lossAtStart = lossNow(site);
  const servedSinceStart = new Set(network().given);
  const lossOf = (host: string): Loss => (servedSinceStart.has(host) ? lossNow(site) : lossAtStart);
  let term: { timer: Timer; stored?: { value: Addresses | undefined }; found?: Finding[] } | undefined;

  const update = async (own: NonNullable<typeof term>): Promise<void> => {
    const { coordinator } = agreement;
    own.stored ??= { value: tryParseJson((await coordinator.get(ADDRESSES_KEY))?.value ?? '', addressesSchema) };
    const [{ served, given: all }, saved] = [network(), own.stored.value];
    const [given, nowMs] = [all.filter((host) => host !== LOOPBACK), Math.floor(clock.wallMs())];
    if (saved === undefined && given.length === 0) return;
    for (const host of given) servedSinceStart.add(host);
    const next = withNetwork(saved, { given, served }, { nowMs, lossOf });
    if (next.moves.length > 0) await devices.labels.load();
    const { open, from, missing } = leftBehind(site, next.moves, nowMs);
    const advice = all.includes(LOOPBACK) ? ' Open it to the network with `lattice serve --listen 0.0.0.0`.' : '';
    next.moves = open;
    const finding = moveFinding(from, given, missing, hasOnlyShrunk(next));
    own.found = missing.length > 0 ? [{ ...finding, reason: finding.reason + advice }] : [];
    if (own !== term || isDeepStrictEqual(next, saved)) return;
    await coordinator.put(ADDRESSES_KEY, JSON.stringify(next));
    own.stored.value = next;
  };
  const check = (): Promise<void> | undefined =>
    term &&
    update(term).catch((error) => log.debug({ reason: messageOf(error) }, "failed to check the site's address"));
  const unsubscribe = agreement.onLeadership((token) => {
    term?.timer.cancel();
    term = token === undefined ? undefined : { timer: repeat(clock, CHECK_MS, check) };
    void check();
  });
  return {
    findings: () => [...network().findings, ...(term?.found ?? [])],
    stop: () => [unsubscribe(), term?.timer.cancel()],
  };
}

function lossNow({ state, config, clock }: Needs<'state'>): Loss {
  let heardMs = 0;
  for (const [, seenMs] of state.devices.lastSeen(config.site)) heardMs = Math.max(heardMs, seenMs);
  return { heardMs, atMs: clock.wallMs() };
}

/** The labels of the `missing` devices, the addresses that they know, and the moves after which any device is still expected. */
function leftBehind(site: Given, moves: Move[], nowMs: number): { open: Move[]; from: string[]; missing: string[] } {
  const [{ devices, state, config }, open, from] = [site, new Set<Move>(), new Set<string>()];
  const missing = new Map<string, string>();
  for (const [device, seenMs] of moves.length > 0 ? state.devices.lastSeen(config.site) : []) {
    const since = moves.filter((move) => wasLastHeardAt(move, seenMs));
    const entry = since[0] && devices.entry(device);
    if (entry === undefined || entry.meta?.poll !== undefined) continue;
    if (entry.meta?.source === 'simulated' || entry.meta?.source === 'replay') continue;
    const { silence, liveness } = site.livenessOf(entry);
    for (const move of since) {
      const fate = stateAfter(move, { seenMs, limitMs: silence.limitMs }, nowMs);
      if (fate !== 'gone') open.add(move);
      if (fate !== 'missing' || liveness === 'away') continue;
      from.add(move.from);
      missing.set(device, deviceLabel(device, { labelOf: devices.labels.labelOf, entryOf: () => entry }));
    }
  }
  return { open: moves.filter((move) => open.has(move)), from: [...from], missing: [...missing.values()] };
}
