/** The inputs for radio receivers, which report every device in range. `rule` is included, since a user's rule may read such a receiver. */
const RECEIVERS: ReadonlySet<unknown> = new Set(['rtl_433', 'openmqttgateway', 'rule']);

/** Whether an input can report devices that nobody has paired or set up. */
export const hearsPassersBy = (input: unknown): boolean => RECEIVERS.has(input);
