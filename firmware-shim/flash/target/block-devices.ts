import { z } from 'zod';
import { bytes } from '../../../core/command/output.ts';
import { LatticeError } from '../../../core/errors/index.ts';

/** Columns that lsblk of util-linux 2.33 and newer has. */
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

/** Parts that an eMMC chip has and an SD card has not. */
const CHIP_PART = /^(mmcblk\d+)boot\d$/;

/** The tree of block devices that `lsblk` with LSBLK_ARGS has printed. */
export function parseLsblk(json: string): BlockDevice[] {
  const { blockdevices } = z.object({ blockdevices: z.array(deviceSchema) }).parse(JSON.parse(json));
  // lsblk calls all on that bus pluggable, also the chip that is a laptop's disk.
  const builtIn = new Set(blockdevices.flatMap(({ name }) => CHIP_PART.exec(name) ?? []));
  return blockdevices.map((device) => (builtIn.has(device.name) ? { ...device, hotplug: false } : device));
}

export interface TargetLimits {
  /** A larger disk is hardly a card for a Pi: it is a person's backup. */
  sizeBytesMax: number;
  /** Takes loop and network block devices too. */
  allowVirtual: boolean;
}

/** Never a card, whatever else they say of themselves: zram calls itself removable in some lists. */
const MEMORY = /^(zram|ram)\d/;

/** Network block devices call themselves disks. */
const NETWORK = /^nbd\d/;

/** Why a device must not be written to, in words that follow its name; undefined when it may. */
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

/** The device with this path. Throws REFUSED_FOR_SAFETY when it is none that may be written, and names those that may. */
export function chooseTarget(devices: readonly BlockDevice[], path: string, limits: TargetLimits): BlockDevice {
  const device = flat(devices).find((each) => each.path === path);
  const refusal = device === undefined ? 'is not listed by lsblk' : refusalOf(device, limits);
  if (device !== undefined && refusal === undefined) return device;
  const others = devices.filter((each) => refusalOf(each, limits) === undefined).map(describeDevice);
  const hint = others.length === 0 ? 'No writable card was found.' : `Writable cards: ${others.join('; ')}.`;
  throw new LatticeError('REFUSED_FOR_SAFETY', `${path} ${refusal}. ${hint}`);
}

/** For people: path, size, maker, serial number. */
export function describeDevice(device: BlockDevice): string {
  const { path, size, vendor, model, serial } = device;
  const maker = [vendor, model].flatMap((part) => part?.trim() || []).join(' ');
  return [path, bytes(size ?? 0), maker, serial ?? ''].filter((part) => part !== '').join(' ');
}

/** What a person types to show that he means this device: its name, and its serial number or else its size. */
export function confirmationOf({ name, serial, size }: BlockDevice): string {
  return `${name} ${serial?.trim() || size}`;
}

function flat(devices: readonly BlockDevice[]): BlockDevice[] {
  return devices.flatMap((device) => [device, ...flat(device.children ?? [])]);
}
