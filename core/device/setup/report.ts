import type { ChangeOutcome } from './schemas.ts';

/** The shadow setting that holds the signed changes of a Pi's sensors and inputs, oldest first. */
export const SETUP_SETTING = 'setup';
/** The Pi reports a SetupReport here. */
export const SETUP_REPORT = 'setupState';
/** The most changes that may be queued, and whose outcomes a Pi reports. */
export const CHANGES_MAX = 8;

export const isFailure = ({ state }: ChangeOutcome): boolean => state === 'refused' || state === 'rolled back';

export function outcomeText({ version, state, reason = '' }: ChangeOutcome, isOnline: boolean): string {
  const text = {
    queued: isOnline ? 'is queued.' : 'is queued: the Pi is offline, and takes it when it returns.',
    waiting: 'is waiting.',
    testing: 'is being tested, which takes about half a minute.',
    applied: 'is applied.',
    refused: 'was refused.',
    'rolled back': 'was rolled back.',
  }[state];
  return `Change ${version} ${text} ${reason}`.trim();
}
