import { type Command, InvalidArgumentError, Option } from 'commander';
import { dataOption, jsonOption, run, whole } from '../../core/command/options.ts';
import { LatticeError } from '../../core/errors/index.ts';
import type { FlashOptions } from '../../firmware-shim/flash/flash.ts';
import { FIRST_BOOTS } from '../../firmware-shim/flash/plan/first-boots.ts';
import type { Entered } from './device/lock-out.ts';

const list = (text: string): string[] => text.split(',').map((part) => part.trim());
const hexDigest = (text: string): string => {
  if (!/^[0-9a-f]{64}$/i.test(text)) throw new InvalidArgumentError('It has 64 hexadecimal digits.');
  return text;
};

/* `lattice flash`. What carries it out is loaded when it is called. */
export function addFlashCommand(program: Command, entered: Entered): void {
  program
    .command('flash')
    .description('write a card for a Raspberry Pi that publishes its sensors from the first boot on')
    .argument('[image]', 'image of Raspberry Pi OS, 64 bit: .img, .img.xz or .zip')
    .argument('[target]', 'the card (/dev/sdX, /dev/mmcblkN), or a file')
    .option('--name <node>', 'name of the device, and its host name')
    .option('--count <n>', 'so many cards, called NAME-1, NAME-2 …', whole(1, 1_000), 1)
    .option('--labels <file>', 'write a page of labels with QR codes (HTML) to be printed')
    .option('--sensors <list>', 'sensors that are wired to it: bme280,sht3x@0x45,ds18b20 …', list)
    .option('--overlay <text...>', 'other device-tree overlays, as in config.txt after dtoverlay=')
    .option('--wifi-ssid <name>', 'Wi-Fi network; the passphrase is asked for')
    .option('--wifi-password-file <file>', 'its passphrase, without being asked')
    .option('--wifi-country <code>', 'the country that it is in, which says what it may send on: DE, GB, US …')
    .option('--ssh-key <file...>', 'public keys that may log in (default: nobody may)')
    .option('--user <name>', 'who logs in', 'pi')
    .option('--broker <url...>', 'brokers, as the device reaches them (default: those of the data folder)')
    .option('--site <name>', 'site of the device (default: that of the data folder)')
    .option('--ca-file <file>', 'authority of the brokers, for mqtts:// (PEM)')
    .option('--site-key-file <file>', 'site key of another mesh than that of the data folder')
    .option('--password-file <file>', 'password of the device, where it has an account at brokers of another kind')
    .addOption(
      new Option('--init <form>', 'how the image is set up (default: seen from the image)').choices(FIRST_BOOTS),
    )
    .option('--sha256 <digest>', 'of the image as it was downloaded (default: IMAGE.sha256, if it is there)', hexDigest)
    .option('--node-binary <file>', 'Node.js for linux-arm64 (default: fetched from nodejs.org once)')
    .option('--cache <dir>', 'where that is kept (default: ~/.cache/lattice)')
    .option('--max-size-gib <n>', 'refuse larger cards', whole(1, 65_536), 256)
    .option('--allow-virtual', 'take loop devices too', false)
    .option('--dry-run', 'show what would be written, and write nothing', false)
    .option('--verify', 'check a card that was written and has not booted; TARGET alone is given', false)
    .option(
      '--reprovision',
      'lock out what had the name before; with TARGET alone, a card that has a system gets a new identity',
      false,
    )
    .option('--yes', 'do not ask where the target is a plain file', false)
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
The card gets the shim, the Node.js that runs it, and an account of its own: the first boot needs no network. Then it takes the secrets
off the partition that any computer can read. A card whose writing was interrupted does not boot; --verify tells (exit code 5).
Disks that are mounted, hold the running system, are virtual, empty, built in or too large are refused (exit code 4).

Examples:
  $ lattice flash raspios-lite.img.xz /dev/sdb --name kitchen --sensors bme280 --broker mqtt://192.168.1.10:1883 --dry-run
  $ sudo lattice flash raspios-lite.img.xz /dev/sdb --name kitchen --sensors bme280 --broker mqtt://192.168.1.10:1883 \\
      --wifi-ssid Home --wifi-country DE --ssh-key ~/.ssh/id_ed25519.pub
  $ sudo lattice flash raspios-lite.img.xz /dev/sdb --name field --count 20 --labels labels.html --broker mqtt://10.0.0.2:1883
  $ sudo lattice flash --verify /dev/sdb
  $ sudo lattice flash --reprovision /dev/sdb --name kitchen --broker mqtt://192.168.1.10:1883
  $ sudo lattice flash raspios-lite.img.xz /dev/sdb --name kitchen --broker mqtt://192.168.1.10:1883 --reprovision`,
    )
    .action(
      run(async (options, image, target) => {
        const flashing = await import('../../firmware-shim/flash/flash.ts');
        if (options.verify) {
          if (image === undefined || target !== undefined) throw new LatticeError('USAGE', 'Name the card alone.');
          return flashing.verify(image, options);
        }
        const isWithoutImage = options.reprovision && image !== undefined && target === undefined;
        if (target === undefined && !isWithoutImage) {
          const found = await flashing.candidatesFor(options);
          throw new LatticeError('USAGE', `An image and a target are needed. What could be written: ${found}.`);
        }
        if (options.name === undefined) throw new LatticeError('USAGE', 'The device needs a --name.');
        const { lockOut } = await import('./device/lock-out.ts');
        const all: FlashOptions = {
          ...options,
          lockOut: (device, issuedSince) => lockOut(device, issuedSince, entered),
        };
        return isWithoutImage ? flashing.reprovision(image, all) : flashing.flash(image, target, all);
      }),
    );
}
