import {
  difference,
  isObject,
  isSame,
  type Json,
  mergePatch,
  type ShadowConflict,
  type ShadowDocument,
  type ShadowState,
} from '../../../core/protocol/index.ts';
import type { Desired, Settings } from '../desired-config/index.ts';

/** A pending setting, written without a quorum. */
export interface Waiting {
  /** Null deletes the setting. */
  value: Json;
  /** The setting's last committed version known to the writer; 0 for none. */
  base: number;
  by: string;
  gateway: string;
  atMs: number;
}

/**
 * The status of a pending setting. `done`: that value is committed. `open`: it is in effect and can be committed. `conflict`: the
 * setting has changed since, or several values are pending.
 */
export type Fate = 'done' | 'open' | 'conflict';

export function fateOf(setting: string, written: readonly Waiting[], agreed: Desired | undefined): Fate {
  const [first] = written;
  if (first === undefined) return 'done';
  if (written.some(({ value }) => !isSame(value, first.value))) return 'conflict';
  if (isSame(agreed?.settings[setting] ?? null, first.value)) return 'done';
  const changedIn = agreed?.changed[setting]?.version ?? 0;
  return written.some(({ base }) => base === changedIn) ? 'open' : 'conflict';
}

/** The pending settings that have no conflict; null deletes. */
export function openSettings(waiting: ReadonlyMap<string, readonly Waiting[]>, agreed: Desired | undefined): Settings {
  const open = [...waiting].filter(([setting, written]) => fateOf(setting, written, agreed) === 'open');
  return Object.fromEntries(open.map(([setting, written]) => [setting, written[0]?.value ?? null]));
}

export interface ShadowParts {
  agreed: Desired | undefined;
  waiting: ReadonlyMap<string, readonly Waiting[]>;
  reported: { state: ShadowState; changedMs: Record<string, number> };
  nowMs: number;
  /** The desired state from profiles, if the device has or had any. */
  inherited?: ShadowState | undefined;
}

/** The effective desired state: committed settings, and pending ones without a conflict. */
export function desiredNow({ agreed, waiting }: Pick<ShadowParts, 'agreed' | 'waiting'>): ShadowState {
  const state = { ...agreed?.settings };
  for (const [setting, value] of Object.entries(openSettings(waiting, agreed))) {
    if (value === null) delete state[setting];
    else state[setting] = value;
  }
  return state;
}

export function isEmptyShadow({ agreed, waiting, reported, inherited }: ShadowParts): boolean {
  return agreed === undefined && waiting.size === 0 && isEmpty(reported.state) && inherited === undefined;
}

export function documentOf(parts: ShadowParts): ShadowDocument {
  const { agreed, waiting, reported, nowMs, inherited } = parts;
  const own = desiredNow(parts);
  const desired = inherited ? mergePatch(inherited, own) : own;
  const delta = difference(desired, reported.state);
  const open = Object.keys(openSettings(waiting, agreed));
  const conflicts = conflictsOf(parts);
  const changedMs = (setting: string): number =>
    open.includes(setting) ? (waiting.get(setting)?.[0]?.atMs ?? 0) : (agreed?.changed[setting]?.atMs ?? 0);
  return {
    state: {
      ...(isEmpty(desired) ? {} : { desired }),
      ...(isEmpty(reported.state) ? {} : { reported: reported.state }),
      ...(delta === undefined ? {} : { delta }),
    },
    metadata: {
      ...(isEmpty(desired) ? {} : { desired: metadataOf(desired, changedMs) }),
      ...(isEmpty(reported.state)
        ? {}
        : { reported: metadataOf(reported.state, (setting) => reported.changedMs[setting] ?? 0) }),
    },
    version: agreed?.version ?? 0,
    timestamp: seconds(nowMs),
    ...(open.length === 0 ? {} : { waiting: open }),
    ...(inherited && { inherited: Object.keys(inherited).filter((name) => !isSame(own[name], desired[name])) }),
    ...(isEmpty(conflicts) ? {} : { conflicts }),
  };
}

/** The message for the device: only the desired settings that it has not reported. */
export function deltaMessage({ state, metadata, version, timestamp }: ShadowDocument): object | undefined {
  const { delta } = state;
  if (delta === undefined) return undefined;
  const times = Object.keys(delta).map((setting) => [setting, metadata.desired?.[setting]]);
  return { version, timestamp, state: delta, metadata: Object.fromEntries(times) };
}

function conflictsOf({ agreed, waiting }: ShadowParts): Record<string, ShadowConflict> {
  const found = [...waiting].filter(([setting, written]) => fateOf(setting, written, agreed) === 'conflict');
  return Object.fromEntries(
    found.map(([setting, written]) => {
      const value = agreed?.settings[setting];
      const told = written.map((one) => ({
        value: one.value,
        by: one.by,
        gateway: one.gateway,
        timestamp: seconds(one.atMs),
      }));
      return [setting, { ...(value === undefined ? {} : { agreed: value }), written: told }];
    }),
  );
}

/** AWS IoT's metadata format: the state with a timestamp in place of each value. */
function metadataOf(state: ShadowState, changedMs: (setting: string) => number): ShadowState {
  return Object.fromEntries(
    Object.entries(state).map(([setting, value]) => [setting, stamped(value, seconds(changedMs(setting)))]),
  );
}

function stamped(value: Json, timestamp: number): Json {
  if (Array.isArray(value)) return value.map((one) => stamped(one, timestamp));
  if (!isObject(value)) return { timestamp };
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, stamped(one, timestamp)]));
}

const seconds = (ms: number): number => Math.floor(ms / 1_000);
const isEmpty = (object: object): boolean => Object.keys(object).length === 0;
