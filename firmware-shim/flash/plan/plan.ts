import { createHash } from 'node:crypto';
import { stringify } from 'yaml';
import { z } from 'zod';
import { commandLineText, findFirstBoot, firstBootFiles } from './first-boot.ts';
import type { FirstBoot } from './first-boots.ts';
import type { NodeIdentity } from './identity.ts';
import { configText } from './sensors.ts';

/** What is the same on all cards: the shim, the Node that runs it, and how they are installed. By name in the folder `lattice`. */
export type Payload = Readonly<Record<string, Uint8Array>>;

export interface PlannedFile {
  /** On the boot partition. */
  path: string;
  content: Uint8Array;
  /** The first boot takes it off the card; it is shown to nobody. */
  isSecret: boolean;
}

export interface PlanInput {
  identity: NodeIdentity;
  payload: Payload;
  /** Lines of config.txt. */
  overlays: readonly string[];
  firstBoot?: FirstBoot | undefined;
  /** What is on the boot partition now. */
  read: (path: string) => string | undefined;
}

const FOLDER = 'lattice';
/** card/status.sh replaces it. */
const INITIAL_STATUS =
  'This card has not run for a minute since it was flashed, or its first boot did not start the installer.\n';
/** Files that may hold the key of the Wi-Fi. */
const WITH_WIFI = ['network-config', 'firstrun.sh', 'rpi-preseed.toml'];

/** Every file that is written to the boot partition of one card. Throws IMAGE_UNUSABLE. */
export function planFiles(input: PlanInput): { firstBoot: FirstBoot; files: PlannedFile[] } {
  const { identity, payload, overlays, read } = input;
  const firstBoot = input.firstBoot ?? findFirstBoot(read);
  const { files, parameters } = firstBootFiles(firstBoot, identity, read);
  const ours: Record<string, Uint8Array> = { ...payload, 'shim.yaml': Buffer.from(shimYaml(identity)) };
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
      planned('config.txt', configText(read('config.txt') ?? '', overlays)),
      ...Object.entries(files).map(([path, content]) =>
        planned(
          path,
          content,
          WITH_WIFI.includes(path) && (identity.wifi !== undefined || content.includes(' set_wlan ')),
        ),
      ),
      // Last: it is what makes the first boot look at the others.
      planned('cmdline.txt', commandLineText(read('cmdline.txt') ?? '', parameters, identity.wifi?.country)),
    ],
  };
}

/** The configuration of the shim, for shimConfigSchema. */
function shimYaml({ node, site, brokers, password, ca, releaseKeys }: NodeIdentity): string {
  return stringify({
    device: node,
    site,
    brokers: [...brokers],
    username: node,
    password,
    ...(ca === undefined ? {} : { caFile: '/etc/lattice/ca.pem' }),
    dataDir: '/var/lib/lattice',
    socketPath: '/run/lattice/readings.sock',
    socketGroup: true,
    ...(releaseKeys.length === 0 ? {} : { updates: { keys: [...releaseKeys] } }),
    buffer: { wear: 'low' },
    // Has lattice-reboot.path do it, since the shim itself may not.
    rebootCommand: ['touch', '/run/lattice/reboot'],
  });
}

/** For `sha256sum --check` on the device: cards lose bits. */
function sumsText(files: Payload): string {
  return Object.entries(files)
    .map(([name, content]) => `${sha256(content)}  ${name}\n`)
    .join('');
}

export function sha256(content: Uint8Array): string {
  return createHash('sha256').update(content).digest('hex');
}

/** Lies on a card while its files are written anew. */
export const UNFINISHED_PATH = `${FOLDER}/unfinished`;

export const MANIFEST_PATH = `${FOLDER}/flash.json`;

/**
 * What a finished card holds, so that it can be checked before its first boot, which removes this file: the digest of a
 * secret would otherwise let a guess at it be tried for ever.
 */
export const manifestSchema = z.object({
  node: z.string(),
  site: z.string(),
  instance: z.string(),
  image: z.string(),
  /** The image behind its boot partition. */
  rest: z.object({ fromByte: z.int(), toByte: z.int(), sha256: z.string() }),
  /** Digests of all files of the boot partition, by path. */
  files: z.record(z.string(), z.string()),
});
export type Manifest = z.infer<typeof manifestSchema>;
