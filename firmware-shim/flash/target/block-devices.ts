import { z } from 'zod';
import { bytes } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';

/** These columns need util-linux 2.33 or newer. */
export const LSBLK_ARGS = [
  ...['--json', '--bytes', '--output'],
  'NAME,PATH,SIZE,TYPE,RM,RO,HOTPLUG,TRAN,VENDOR,MODEL,SERIAL,MOUNTPOINT',
];

const text = z.string().nullish();
const deviceSchema = z.object({
  name: z.string(),
  path: z.string(),
  size: z.number().nullable(),
  type: z.string(),
  rm: z.boolean(),
  ro: z.boolean(),
  hotplug: z.boolean(),
  tran: text,
  vendor: text,
  model: text,
  serial: text,
  mountpoint: text,
  get children() {
    return z.array(deviceSchema).optional();
  },
});
export type BlockDevice = z.infer<typeof deviceSchema>;

/** Boot partitions, which eMMC chips have and SD cards do not. */
const CHIP_PART = /^(mmcblk\d+)boot\d$/;

export function parseLsblk(json: string): BlockDevice[] {
  const { blockdevices } = z.object({ blockdevices: z.array(deviceSchema) }).parse(JSON.parse(json));
  // Clears `hotplug` for built-in eMMC chips, since lsblk reports every MMC device as hotplug.
  const builtIn = new Set(blockdevices.flatMap(({ name }) => CHIP_PART.exec(name) ?? []));
  return blockdevices.map((device) => (builtIn.has(device.name) ? { ...device, hotplug: false } : device));
}

export interface TargetLimits {
  /** The largest disk that may be written: a larger one is more likely someone's backup than a Pi's card. */
  sizeBytesMax: number;
  /** Also accept loop and network block devices. */
  allowVirtual: boolean;
}

/** RAM disks are never cards, although zram is sometimes listed as removable. */
const MEMORY = /^(zram|ram)\d/;

/** Network block devices are recognized by name, since lsblk gives them the type `disk`. */
const NETWORK = /^nbd\d/;

/** Why a device must not be written, phrased to follow its name; undefined if it is safe. */
export function refusalOf(device: BlockDevice, limits: TargetLimits): string | undefined {
  const tree = flat([device]);
  const mounted = tree.flatMap(({ mountpoint }) => mountpoint ?? []);
  const layered = tree.find(({ name, type }) => name !== device.name && type !== 'part');
  if (mounted.includes('/')) return 'contains the running system';
  if (mounted.length > 0) return `is mounted at ${mounted.join(', ')}; unmount it first`;
  if (MEMORY.test(device.name)) return 'is a RAM disk, not a card';
  if (device.type === 'part') return 'is a partition; specify the whole device';
  if (layered !== undefined) return `is part of ${layered.name}`;
  if (device.type !== 'disk' && !(limits.allowVirtual && device.type === 'loop')) {
    return `is virtual (${device.type})${device.type === 'loop' ? '; pass --allow-virtual to use it' : ''}`;
  }
  if ((device.size ?? 0) === 0) return 'has no card inserted';
  if (device.ro) return 'is write-protected; check the lock switch on the card';
  const isVirtual = device.type === 'loop' || NETWORK.test(device.name);
  if (!device.rm && !device.hotplug && !(limits.allowVirtual && isVirtual)) return 'is not removable';
  if ((device.size as number) > limits.sizeBytesMax) {
    return `has ${bytes(device.size as number)}, more than --max-size-gib allows`;
  }
  return undefined;
}

/** Throws REFUSED_FOR_SAFETY, listing the writable devices, if `path` is not one of them. */
export function chooseTarget(devices: readonly BlockDevice[], path: string, limits: TargetLimits): BlockDevice {
  const device = flat(devices).find((each) => each.path === path);
  const refusal = device === undefined ? 'is not listed by lsblk' : refusalOf(device, limits);
  if (device !== undefined && refusal === undefined) return device;
  const others = devices.filter((each) => refusalOf(each, limits) === undefined).map(describeDevice);
  const hint = others.length === 0 ? 'No writable card was found.' : `Writable cards: ${others.join('; ')}.`;
  throw new LatticeError('REFUSED_FOR_SAFETY', `${path} ${refusal}. ${hint}`);
}

export function describeDevice(device: BlockDevice): string {
  const { path, size, vendor, model, serial } = device;
  const maker = [vendor, model].flatMap((part) => part?.trim() || []).join(' ');
  return [path, bytes(size ?? 0), maker, serial ?? ''].filter((part) => part !== '').join(' ');
}

/** The text that a user must type to confirm this device. */
export function confirmationOf({ name, serial, size }: BlockDevice): string {
  return `${name} ${serial?.trim() || size}`;
}

function flat(devices: readonly BlockDevice[]): BlockDevice[] {
  return devices.flatMap((device) => [device, ...flat(device.children ?? [])]);
}
