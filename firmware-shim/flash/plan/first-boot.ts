import { LatticeError } from '../../../core/base/errors/index.ts';
import { hasBooted } from './card-settings.ts';
import { cloudInitFiles } from './cloud-init.ts';
import { FIRST_BOOTS, type FirstBoot, type FirstBootFiles, type ReadBootFile } from './first-boots.ts';
import { firstRunFiles } from './first-run.ts';
import type { NodeIdentity } from './identity.ts';
import { preseedFiles } from './preseed.ts';

/** Detects the first-boot mechanism from the boot files. Throws IMAGE_UNUSABLE if it cannot. */
export function findFirstBoot(read: ReadBootFile, fallback?: FirstBoot): FirstBoot {
  const commandLine = read('cmdline.txt');
  if (commandLine === undefined) {
    throw new LatticeError(
      'IMAGE_UNUSABLE',
      'The boot partition has no cmdline.txt: this is not a Raspberry Pi image.',
    );
  }
  const has = (path: string): boolean => read(path) !== undefined;
  // Imager may have chosen firstrun.sh for an image that also has cloud-init.
  if (has('firstrun.sh') && commandLine.includes('systemd.run=')) return 'firstrun';
  if (has('rpi-preseed.toml') || commandLine.includes('rpi-preseed')) return 'rpi-preseed';
  if (has('user-data') || has('meta-data') || commandLine.includes('ds=nocloud')) return 'cloud-init';
  // Images with the root partition resize script also support firstrun.sh.
  if (has('firstrun.sh') || /raspberrypi-sys-mods|init_resize|\bresize\b/.test(commandLine)) return 'firstrun';
  if (fallback !== undefined) return fallback;
  const forms = FIRST_BOOTS.join(', ');
  throw new LatticeError(
    'IMAGE_UNUSABLE',
    `Cannot detect the first-boot mechanism of the image; pass --init (${forms}).`,
  );
}

/** card/install.sh gives these keys to the system's first user. */
export const KEYS_PATH = 'lattice/authorized_keys';

export function firstBootFiles(form: FirstBoot, identity: NodeIdentity, read: ReadBootFile): FirstBootFiles {
  if (identity.sshKeys.length === 0 || form === 'rpi-preseed' || !hasBooted(read)) return filesOf(form, identity, read);
  // The system's own tools would rename its first user to ours, and lock that user's password.
  const { files, ...rest } = filesOf(form, { ...identity, sshKeys: [] }, read);
  return { ...rest, files: { ...files, [KEYS_PATH]: `${identity.sshKeys.join('\n')}\n` } };
}

function filesOf(form: FirstBoot, identity: NodeIdentity, read: ReadBootFile): FirstBootFiles {
  switch (form) {
    case 'cloud-init':
      return cloudInitFiles(identity, read);
    case 'firstrun':
      return firstRunFiles(identity, read);
    case 'rpi-preseed':
      return preseedFiles(identity, read);
    default:
      return form satisfies never;
  }
}

const REGDOM = 'cfg80211.ieee80211_regdom=';

/** Sets parameters in cmdline.txt, which must stay one line. Without `country`, the regulatory domain is kept. */
export function commandLineText(before: string, parameters: readonly string[], country?: string): string {
  const names = ['', ...parameters.map((parameter) => parameter.split('=')[0])];
  const existing = before.split(/\s+/).filter((parameter) => !names.includes(parameter.split('=')[0]));
  const kept =
    country === undefined ? existing : [...existing.filter((each) => !each.startsWith(REGDOM)), REGDOM + country];
  return `${[...kept, ...parameters].join(' ')}\n`;
}
