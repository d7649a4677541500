import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { type KeyPair, newKeyPair } from '../../core/base/encryption/index.ts';
import { messageOf } from '../../core/base/errors/index.ts';
import {
  existsMirrored,
  isRefusedData,
  loadMirrored,
  readMirrored,
  writeMirrored,
} from '../../core/base/files/index.ts';
import { CHANGES_MAX, type ChangeOutcome } from '../../core/device/setup/index.ts';
import type { ShimConfig } from '../config.ts';
import type { Booted } from './boot-config.ts';
import { currentOverrides, type Override, withOverrides } from './overrides.ts';

const REASON_LENGTH_MAX = 240;

export interface SetupState {
  keys: KeyPair;
  /** Only those of applied changes, so a shim that starts never runs one that is being tested. */
  overrides: Override[];
  changes: ChangeOutcome[];
  /** Identifies the last change. */
  lastDigest?: string;
  /** Saved before a change replaces the sensors. */
  booted?: Booted;
}

const stateFileOf = ({ dataDir }: ShimConfig): string => join(dataDir, 'setup.json');

export const saveState = (file: ShimConfig, state: SetupState): Promise<void> =>
  writeMirrored(stateFileOf(file), `${JSON.stringify(state)}\n`);

/** The saved state, without the overrides that the configuration file has replaced since. `isSaved` is false if that differs. */
export async function loadState(file: ShimConfig, log: Logger): Promise<{ state: SetupState; isSaved: boolean }> {
  const saved = await loadMirrored(stateFileOf(file), parseState, { log }).catch((error: unknown) => {
    if (isRefusedData(error)) throw error;
    log.error({ reason: messageOf(error) }, 'could not read the inputs that the site has set; set them again');
  });
  // New keys void the earlier changes, which could otherwise be replayed.
  if (!saved) return { state: { keys: newKeyPair(), overrides: [], changes: [] }, isSaved: false };
  const overrides = currentOverrides(file, saved.overrides);
  const replaced = saved.overrides.filter((each) => !overrides.includes(each)).map(({ name }) => name);
  if (replaced.length > 0)
    log.warn({ inputs: replaced }, 'the configuration file has changed, and replaces what the site set');
  return { state: { ...saved, overrides }, isSaved: replaced.length === 0 };
}

/** The configuration with the inputs that the site has set. Writes nothing, so it may run beside the shim. */
export function withSavedInputs(file: ShimConfig, warn: (text: string) => void): ShimConfig {
  // The folder's owner can write any command into it, so no other user may run them, least of all root.
  if (existsSync(file.dataDir) && statSync(file.dataDir).uid !== process.getuid?.()) {
    warn(
      "Any commands that the site has set are skipped. To try them, run this as the shim's user: `sudo -u lattice`.",
    );
    return file;
  }
  if (!existsMirrored(stateFileOf(file))) return file;
  const { overrides } = parseState(readMirrored(stateFileOf(file)));
  return withOverrides(file, currentOverrides(file, overrides));
}

function parseState(content: Buffer): SetupState {
  const state = JSON.parse(String(content)) as SetupState;
  const isWhole = state.keys.privateKey && [...state.overrides, ...state.changes].every(Boolean);
  if (!isWhole) throw new Error('It is incomplete.');
  const last = state.changes.at(-1);
  if (last?.state !== 'testing') return state;
  const reason = 'The shim stopped while it tested the change, as in a crash or a power cut.';
  return withOutcome(state, { version: last.version, state: 'rolled back', reason });
}

export function withOutcome(state: SetupState, { reason, ...outcome }: ChangeOutcome): SetupState {
  const earlier = state.changes.filter(({ version }) => version < outcome.version);
  const entry = { ...outcome, ...(reason && { reason: reason.slice(0, REASON_LENGTH_MAX) }) };
  return { ...state, changes: [...earlier, entry].slice(-CHANGES_MAX) };
}
