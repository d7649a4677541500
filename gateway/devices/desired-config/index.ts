export {
  ASK_DESIRED,
  type Desired,
  type DeviceChange,
  desiredIn,
  desiredOf,
  nextDesired,
  SET_DESIRED,
  type Settings,
} from './desired.ts';
export { type Change, type DesiredEvent, Fleet, unchanged } from './fleet.ts';
export { ADDRESSES_PREFIX, DESIRED_PREFIX, desiredKey, NOTES_PREFIX, RELEASES_PREFIX } from './keys.ts';
