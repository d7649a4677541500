import { join } from 'node:path';
import type { Logger } from 'pino';
import type { ChangeOutcome, newChangeKeys } from '../../core/device/setup/index.ts';
import { errnoOf, messageOf } from '../../core/errors/index.ts';
import { isRefusedData, readProtectedFile, writeProtectedFile } from '../../core/files/index.ts';
import type { Override } from './overrides.ts';

const OUTCOMES_MAX = 4;
const REASON_LENGTH_MAX = 240;

export interface SetupState {
  keys: ReturnType<typeof newChangeKeys>;
  /** Only those of confirmed changes, so a shim that starts never runs one that is on trial. */
  overrides: Override[];
  changes: ChangeOutcome[];
  /** Identifies the last change. */
  lastDigest?: string;
  /** The sensors with which the machine booted, once a change has replaced them. */
  booted?: { id: string; sensors: string[] } | undefined;
}

export const stateFileIn = (dataDir: string): string => join(dataDir, 'setup.json');

export const saveState = (file: string, state: SetupState): Promise<void> =>
  writeProtectedFile(file, `${JSON.stringify(state)}\n`);

/** Undefined if there is none. A damaged file counts as none: with new keys, the Pi takes no earlier change again. */
export async function loadState(file: string, log: Logger): Promise<SetupState | undefined> {
  try {
    const state = JSON.parse(String(await readProtectedFile(file))) as SetupState;
    const isWhole = state.keys.privateKey && [...state.overrides, ...state.changes].every(Boolean);
    if (!isWhole) throw new Error('It is incomplete.');
    const reason = 'The shim stopped while it tested the change, as in a crash or a power cut.';
    const last = state.changes.at(-1);
    return last?.state === 'testing' ? withOutcome(state, { ...last, state: 'rolled back', reason }) : state;
  } catch (error) {
    if (isRefusedData(error)) throw error;
    if (errnoOf(error) !== 'ENOENT')
      log.error({ file, reason: messageOf(error) }, 'could not read the inputs that the site has set; set them again');
    return undefined;
  }
}

export function withOutcome(state: SetupState, { version, state: outcome, reason }: ChangeOutcome): SetupState {
  const entry = { version, state: outcome, ...(reason && { reason: reason.slice(0, REASON_LENGTH_MAX) }) };
  return { ...state, changes: [...state.changes.filter((each) => each.version < version), entry].slice(-OUTCOMES_MAX) };
}
