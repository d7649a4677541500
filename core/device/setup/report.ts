/** The shadow setting that holds the signed changes of a Pi's sensors and inputs, oldest first. */
export const SETUP_SETTING = 'setup';
/** The Pi reports a SetupReport here. */
export const SETUP_REPORT = 'setupState';

export type SetupItem = {
  kind: 'sensor' | 'bus' | 'serial' | 'command' | 'modbus' | 'gpio input' | 'gpio output';
  name: string;
  /** Has no secrets, so a command appears without its arguments. */
  detail: string;
  /** An input's latest status. The gateway adds it. */
  status?: string;
};

export type ChangeOutcome = {
  version: number;
  state: 'waiting' | 'testing' | 'applied' | 'refused' | 'rolled back';
  reason?: string;
};

export type SetupReport = {
  /** The public key to which changes are encrypted. It identifies this installation. */
  key: string;
  items: SetupItem[];
  /** The number of items for which the shadow has no room. */
  omitted: number;
  /** The latest changes, oldest first. */
  changes: ChangeOutcome[];
  needsReboot: boolean;
};
