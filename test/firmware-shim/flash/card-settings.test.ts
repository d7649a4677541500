import { expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { cardSettings } from '../../../firmware-shim/flash/plan/card-settings.ts';
import { firstBootFiles } from '../../../firmware-shim/flash/plan/first-boot.ts';
import { FIRST_BOOTS } from '../../../firmware-shim/flash/plan/first-boots.ts';
import { IMAGER_CARDS, PSK } from './imager-cards.ts';

const PIECES = [...`'"#:$&[]{}=, é📡`, 'no', '$1', '[user]'];

it.each(FIRST_BOOTS)('reads back what %s files set up, and a second flash changes none of it (seed 1)', (form) => {
  const random = seededRandom(1);
  for (let round = 0; round < 50; round++) {
    const ssid = `a${Array.from({ length: 6 }, () => PIECES[random.below(PIECES.length)]).join('')}z`;
    const identity = {
      node: 'n',
      site: 's',
      instance: 'i',
      brokers: [],
      password: '',
      releaseKeys: [],
      ca: undefined,
      user: 'y',
      sshKeys: [`ssh-rsa AAAAb= ${ssid}`],
      wifi: { ssid, psk: PSK, country: 'NO', isHidden: round % 2 === 0 },
    };
    const { files } = firstBootFiles(form, identity, () => undefined);
    const read = (path: string) => files[path];
    expect(cardSettings(read)).toEqual({ user: 'y', sshKeys: ['AAAAb='], wifi: ssid });
    expect(files).toMatchObject(firstBootFiles(form, { ...identity, sshKeys: [], wifi: undefined }, read).files);
  }
});

it('counts no file that the system ignores', () => {
  const wifiOf = (files: Record<string, string>) => cardSettings((path) => files[path]).wifi;
  const supplicant = { 'wpa_supplicant.conf': 'network={\n  ssid="Home"\n}\n' };
  expect(wifiOf(supplicant)).toBe('Home');
  expect(wifiOf({ ...supplicant, 'config.txt': 'auto_initramfs=1' })).toBeUndefined();
  expect(wifiOf({ ...IMAGER_CARDS['custom.toml'], 'cmdline.txt': 'resize' })).toBeUndefined();
});
