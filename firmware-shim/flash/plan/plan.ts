import { createHash } from 'node:crypto';
import { stringify } from 'yaml';
import { z } from 'zod';
import { INPUTS_MARK } from '../../../core/device/setup/inputs.ts';
import { configText, PI_UART } from '../../../core/device/setup/sensors.ts';
import type { PiLogin } from '../../../core/operations/pi.ts';
import { commandLineText, findFirstBoot, firstBootFiles } from './first-boot.ts';
import type { FirstBoot } from './first-boots.ts';
import type { NodeIdentity } from './identity.ts';

/** The files common to all cards (shim, Node and installer), by name in the `lattice` folder. */
export type Payload = Readonly<Record<string, Uint8Array>>;

export interface PlannedFile {
  /** Relative to the boot partition. */
  path: string;
  content: Uint8Array;
  /** Never printed. The first boot removes the device's password and the Wi-Fi key from the card. */
  isSecret: boolean;
}

export interface PlanInput {
  identity: NodeIdentity;
  payload: Payload;
  /** Lines of config.txt. */
  overlays: readonly string[];
  /** The last part of shim.yaml. Default: that of an earlier flash. */
  inputs?: string | undefined;
  firstBoot?: FirstBoot | undefined;
  read: (path: string) => string | undefined;
}

const FOLDER = 'lattice';
/** The initial text of the card's status file; card/status.sh replaces it once the device runs. */
const INITIAL_STATUS =
  'This card has not run for a minute since it was flashed, or its first boot did not start the installer.\n';
const WITH_WIFI = ['network-config', 'firstrun.sh', 'rpi-preseed.toml'];

/** All files to write to one card's boot partition. Throws IMAGE_UNUSABLE. */
export function planFiles(input: PlanInput): { firstBoot: FirstBoot; files: PlannedFile[] } {
  const { identity, payload, overlays, read } = input;
  const firstBoot = input.firstBoot ?? findFirstBoot(read);
  const { files, parameters, merged } = firstBootFiles(firstBoot, identity, read);
  const inputs =
    input.inputs ?? new RegExp(`^${INPUTS_MARK}.*`, 'ms').exec(read(`${FOLDER}/shim.yaml`) ?? '')?.[0] ?? '';
  // The header's UART is off on most models, and otherwise carries a login console.
  const usesUart = PI_UART.test(inputs);
  const configLines = usesUart ? [...new Set([...overlays, 'enable_uart=1'])] : overlays;
  const commandLine = (read('cmdline.txt') ?? '').replace(
    /\bconsole=(?:serial0|ttyAMA0|ttyS0)\S*/g,
    usesUart ? '' : '$&',
  );
  const ours: Record<string, Uint8Array> = { ...payload, 'shim.yaml': Buffer.from(shimYaml(identity) + inputs) };
  if (identity.ca !== undefined) ours['ca.pem'] = Buffer.from(identity.ca);
  ours['SHA256SUMS'] = Buffer.from(sumsText(ours));
  const planned = (path: string, content: Uint8Array | string, isSecret = false): PlannedFile => ({
    path,
    content: typeof content === 'string' ? Buffer.from(content) : content,
    isSecret,
  });
  return {
    firstBoot,
    files: [
      ...Object.entries(ours).map(([name, content]) => planned(`${FOLDER}/${name}`, content, name === 'shim.yaml')),
      planned('lattice-status.txt', INITIAL_STATUS),
      planned('config.txt', configText(read('config.txt') ?? '', configLines)),
      ...Object.entries(files).map(([path, content]) =>
        planned(
          path,
          content,
          path === merged ||
            (WITH_WIFI.includes(path) && (identity.wifi !== undefined || content.includes(' set_wlan '))),
        ),
      ),
      // Written last, because it triggers the first-boot setup.
      planned('cmdline.txt', commandLineText(commandLine, parameters, identity.wifi?.country)),
    ],
  };
}

/** Must satisfy shimConfigSchema. */
export function shimYaml(login: PiLogin & Pick<NodeIdentity, 'enrolment'>): string {
  const { node, site, brokers, password, ca, releaseKeys, enrolment } = login;
  return stringify({
    ...(enrolment === undefined && { device: node }),
    site,
    brokers: [...brokers],
    ...(enrolment
      ? { enrolment: { token: enrolment.token, gateways: enrolment.gateways } }
      : { username: node, password }),
    ...(ca === undefined ? {} : { caFile: '/etc/lattice/ca.pem' }),
    dataDir: '/var/lib/lattice',
    socketPath: '/run/lattice/readings.sock',
    socketGroup: true,
    ...(releaseKeys.length === 0 ? {} : { updates: { keys: [...releaseKeys] } }),
    buffer: { wear: 'low' },
    // Creating this file triggers the systemd unit lattice-reboot.path, since the shim itself is not allowed to reboot.
    rebootCommand: ['touch', '/run/lattice/reboot'],
  });
}

/** For `sha256sum --check` on the device, to detect card corruption. */
function sumsText(files: Payload): string {
  return Object.entries(files)
    .map(([name, content]) => `${sha256(content)}  ${name}\n`)
    .join('');
}

export function sha256(content: Uint8Array): string {
  return createHash('sha256').update(content).digest('hex');
}

/** A marker that exists while a card's files are being rewritten. */
export const UNFINISHED_PATH = `${FOLDER}/unfinished`;

export const MANIFEST_PATH = `${FOLDER}/flash.json`;

/** A finished card's manifest, for verification. The first boot removes it, since a secret's digest would allow offline guessing. */
export const manifestSchema = z.object({
  node: z.string(),
  site: z.string(),
  instance: z.string(),
  image: z.string(),
  /** The byte range and digest of the part of the image that follows the boot partition. */
  rest: z.object({ fromByte: z.int(), toByte: z.int(), sha256: z.string() }),
  /** Digests of all boot partition files, by path. */
  files: z.record(z.string(), z.string()),
});
export type Manifest = z.infer<typeof manifestSchema>;
