import { RELEASE_SETTING, UPDATE_SETTING } from './wanted-release.ts';

/** The shadow settings through which one part of a device's software is updated, independently of the other. */
export interface Track {
  /** Selects the release. */
  wanted: string;
  /** The device reports its progress here. */
  report: string;
}

/** The shim, or another firmware. */
export const FIRMWARE_TRACK: Track = { wanted: RELEASE_SETTING, report: UPDATE_SETTING };
/** The user's program, which the shim runs. */
export const APP_TRACK: Track = { wanted: 'app', report: 'appUpdate' };

/** Starts the artifact name of every program. All programs share one sequence of versions, so a device can move between them. */
export const APP_PREFIX = '_app.';

export const trackOf = (artifact: string): Track => (artifact.startsWith(APP_PREFIX) ? APP_TRACK : FIRMWARE_TRACK);
