/** Receivers that report whatever is in range, and users' rules, which may read any other such receiver. */
const RECEIVERS: ReadonlySet<unknown> = new Set(['rtl_433', 'openmqttgateway', 'rule']);

/** Whether an input can report devices that nobody has paired or set up. */
export const hearsPassersBy = (input: unknown): boolean => RECEIVERS.has(input);
