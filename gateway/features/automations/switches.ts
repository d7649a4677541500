import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Switching, SwitchMessage } from '../../../core/inputs/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { SWITCHING } from './core/route.ts';

export type Switchable = Pick<DeviceEntry, 'device' | 'input' | 'address' | 'metrics'> &
  Partial<Pick<DeviceEntry, 'meta'>>;

export type Switch =
  /** The device reports the output's state in the metric `output`. */
  | { kind: 'publish'; output: string; command: (isOn: boolean) => SwitchMessage }
  /** The `gpio` call of the shim or a polled device, whose result has the state. */
  | { kind: 'gpio'; output: string };

/** The outputs that a device has reported, except those that restart or reset it. */
export function outputsOf(entry: Switchable): string[] {
  const maintenance = SWITCHING.get(entry.input)?.maintenance;
  return declaredOutputs(entry) ?? reportedOutputs(entry).filter((name) => !maintenance?.test(name));
}

/** The outputs of a polled device, or of one that lists them in its `meta` message. */
export function declaredOutputs({ meta, input = 'lattice' }: Switchable): string[] | undefined {
  return meta?.poll?.outputs ?? (input === 'lattice' ? meta?.outputs : undefined);
}

/** A text state, such as a cover's, is not an output. */
function reportedOutputs({ input, metrics }: Switchable): string[] {
  const pattern = SWITCHING.get(input)?.outputs;
  return Object.keys(metrics)
    .filter((name) => pattern?.test(name) && typeof metrics[name] !== 'string')
    .sort();
}

/**
 * Finds how to switch a device. `channel` is an output's metric, its distinguishing part (`2`, `left`, an ESPHome id), or the name
 * of a shim's GPIO output. The result's `output` is the same for every spelling. Throws SWITCH_UNKNOWN, which calls it
 * `device`.
 */
export function switchOf(entry: Switchable, channel?: string, device = entry.device): Switch {
  const { input, metrics } = entry;
  const refuse = (reason: string): LatticeError => new LatticeError('SWITCH_UNKNOWN', `${device} ${reason}.`);
  const choose = (outputs: string[], [output, other]: string[]): string => {
    if (output !== undefined && other === undefined) return output;
    const choices = outputs.map((name) => `${device}:${name}`).join(', ');
    throw refuse(
      `${output === undefined ? `has no output "${channel}"` : 'has several outputs'}; choose from ${choices}`,
    );
  };
  const declared = declaredOutputs(entry);
  if (declared !== undefined) {
    if (declared.length === 0)
      throw refuse(entry.meta?.poll ? 'has no on/off point that its map marks writable' : 'has no switches');
    const matches = declared.filter((name) => name === (channel ?? name));
    return { kind: 'gpio', output: choose(declared, matches) };
  }
  if (input === undefined || input === 'lattice') {
    // Until its first reading, a plug has no decoder either. The shim names itself, and may have no sensors.
    if (Object.keys(metrics).length === 0 && entry.meta?.manufacturer !== 'lattice-shim')
      throw refuse('has sent no reading yet, so its firmware is unknown. Try again once it has');
    if (channel === undefined) throw refuse(`needs the name of its GPIO output, as in ${device}:fan`);
    return { kind: 'gpio', output: channel };
  }
  const switching = SWITCHING.get(input);
  if (switching === undefined) throw refuse(`is read by the ${input} decoder, which has no switch commands`);
  const outputs = channel === undefined ? outputsOf(entry) : reportedOutputs(entry);
  const { mainOutput, notPlug } = switching;
  const names = Object.keys(metrics);
  if (outputs.length === 0 && mainOutput !== undefined && !names.some((name) => notPlug?.test(name))) {
    // The device has reported no output, but may be a plug that has sent only its availability or power so far. In that case, or if the
    // user named a channel, assumes the firmware's main output.
    if (channel !== undefined || 'power' in metrics || names.length === 0) outputs.push(mainOutput);
    else if (typeof metrics[mainOutput] === 'string')
      throw refuse('reports its state in an unknown word; see `lattice device show`');
  }
  if (outputs.length === 0) throw refuse('has not reported an output. If it has one, switch it once by hand');
  const output = choose(outputs, channel === undefined ? outputs : matching(outputs, channel, switching));
  const address = entry.address ?? switching.defaultAddress(entry.device);
  return { kind: 'publish', output, command: (isOn) => switching.command(address, output, isOn) };
}

function matching(outputs: string[], channel: string, { mainOutput }: Switching): string[] {
  if (outputs.includes(channel)) return [channel];
  const partOf = (output: string): string | undefined =>
    output === mainOutput ? '1' : (/^\w+\.([^.]+)/.exec(output) ?? /_(\w+)$/.exec(output))?.[1];
  return outputs.filter((output) => partOf(output) === channel);
}
