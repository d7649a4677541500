import { InvalidArgumentError, Option } from 'commander';
import { LatticeError } from '../../core/base/errors/index.ts';
import { isContext } from '../../core/site/local-mesh/contexts.ts';
import type { FlashOptions } from '../../firmware-shim/flash/flash.ts';
import { FIRST_BOOTS } from '../../firmware-shim/flash/plan/first-boots.ts';
import { dataOption, jsonOption, whole } from '../arguments/common-options.ts';
import { positiveDurationOf } from '../arguments/duration.ts';
import type { Command } from '../arguments/lattice-command.ts';

/** The options for a card of another site or broker. */
const FOREIGN = ['siteKeyFile', 'passwordFile'];

const list = (text: string): string[] => text.split(',').map((part) => part.trim());
const repeated = (text: string, earlier: string[] = []): string[] => [...earlier, text];
const hexDigest = (text: string): string => {
  if (!/^[0-9a-f]{64}$/i.test(text)) throw new InvalidArgumentError('Expected 64 hexadecimal digits.');
  return text;
};

export function addFlashCommand(program: Command): void {
  program
    .command('flash')
    .description('write an SD card for a Raspberry Pi sensor node')
    .argument(
      '[image]',
      '64-bit Raspberry Pi OS image: .img, .img.xz or .zip; or, alone, the mounted boot partition of a card',
    )
    .argument('[target]', 'the card (/dev/sdX, /dev/mmcblkN), or a file')
    .option('--name <node>', 'device name and hostname')
    .addOption(new Option('--label <text>', 'display name of the device').conflicts(FOREIGN))
    .addOption(new Option('--location <text>', 'location of the devices').conflicts(FOREIGN))
    .addOption(
      new Option(
        '--fleet <name>',
        'write one image for many Pis, each of which enrols and waits for approval',
      ).conflicts(['name', 'label', 'labels', 'reprovision', ...FOREIGN]),
    )
    .option('--max-devices <n>', 'with --fleet: how many Pis may enrol (default: 25)', whole(1, 1_000))
    .option('--ttl <duration>', 'with --fleet: how long Pis may enrol, up to 365d (default: 30d)', positiveDurationOf)
    .option('--count <n>', 'number of cards, named NAME-1, NAME-2 …', whole(1, 1_000), 1)
    .option('--labels <file>', 'write printable QR code labels (HTML)')
    .option('--sensors <list>', 'sensors, with @ADDRESS or @GPIO: bme280,sht3x@0x45,dht22@17 …, or none', list)
    .option('--overlay <text...>', 'other device-tree overlays, as in config.txt after dtoverlay=')
    .option('--serial <port>', 'read lines from [NAME=]PORT[@BAUD] (default: 9600 baud); repeatable', repeated)
    .option('--command <line>', 'run [NAME=]COMMAND at an interval and read its output; repeatable', repeated)
    .option('--columns <list>', 'metric names for rows of bare values from --serial or --command', list)
    .option('--modbus <url>', 'poll the Modbus unit [NAME=]URL; repeatable', repeated)
    .option('--map <map>', 'shipped register map or map file, for each --modbus in order', repeated)
    .option('--every <duration>', 'interval of --command (default: 1m) and --modbus (default: 10s)', positiveDurationOf)
    .option('--wifi-ssid <name>', 'Wi-Fi network; prompts for the passphrase')
    .option('--wifi-password-file <file>', 'read the Wi-Fi passphrase from a file')
    .option('--wifi-country <code>', 'Wi-Fi regulatory country: DE, GB, US …')
    .option('--wifi-hidden', 'the network does not broadcast its name')
    .option('--wifi-wpa3', 'the network allows only WPA3; puts the passphrase itself on the card')
    .option('--ssh-key <file...>', 'authorized SSH public keys (default: none)')
    .option('--user <name>', 'login user, unless the card has one', 'pi')
    .option('--broker <url...>', 'broker URLs reachable from the device (default: from the data folder)')
    .option('--site <name>', 'site of the device (default: from the data folder)')
    .option('--ca-file <file>', "CA that signed the brokers' certificates, as PEM (default: the site CA)")
    .option('--no-tls', "connect without encryption (default: TLS, also on the mesh's mqtt:// URLs)")
    .option('--site-key-file <file>', 'site key of another mesh')
    .option('--password-file <file>', 'device password for a third-party broker')
    .addOption(
      new Option('--init <form>', 'first-boot mechanism (default: detected from the image)').choices(FIRST_BOOTS),
    )
    .option('--sha256 <digest>', 'checksum of the downloaded image (default: IMAGE.sha256, if present)', hexDigest)
    .option('--node-binary <file>', 'Node.js for linux-arm64 (default: fetched from nodejs.org once)')
    .option('--cache <dir>', 'download cache (default: ~/.cache/lattice)')
    .option('--max-size-gib <n>', 'refuse larger cards', whole(1, 65_536), 256)
    .option('--allow-virtual', 'allow loop devices', false)
    .option('--dry-run', 'show the plan without writing', false)
    .option('--verify', 'verify a card before its first boot; pass only TARGET', false)
    .option(
      '--reprovision',
      "revoke the name's earlier passwords; with only TARGET, give a flashed card a new identity",
      false,
    )
    .option('--yes', 'skip confirmation if the target is a regular file', false)
    .addOption(dataOption())
    .addOption(jsonOption())
    .details(`
The card holds the shim, Node.js and device credentials, so the first boot needs no network. That boot removes the
secrets from the boot partition. A partly written card does not boot; --verify detects it (exit code 5). Mounted,
system, virtual, empty, internal and oversized disks are refused (exit code 4). If a Pi does not join, read
lattice-status.txt on its boot partition. --reprovision keeps a card's sensors, inputs and Wi-Fi unless you pass new
ones; --serial none removes all inputs. Raspberry Pi Imager's user, SSH keys and Wi-Fi are kept: --ssh-key adds keys to
that user, and --wifi-ssid replaces that network.

--fleet, --label and --location need the site to be running. A fleet's card holds a revocable enrolment token instead of
credentials, and can be copied; see \`lattice device waiting\` and \`lattice token list\`.

Examples:
  $ lattice flash /Volumes/bootfs --name kitchen --sensors bme280 --label 'Kitchen shelf' --location Kitchen
  $ lattice flash raspios-lite.img.xz greenhouse.img --fleet greenhouse --max-devices 40 --ttl 14d --sensors bme280
  $ lattice flash raspios-lite.img.xz /dev/sdb --name kitchen --sensors bme280 --broker mqtt://192.168.1.10:1883 --dry-run
  $ sudo lattice flash raspios-lite.img.xz /dev/sdb --name kitchen --sensors bme280 --broker mqtt://192.168.1.10:1883 \\
      --wifi-ssid Home --wifi-country DE --ssh-key ~/.ssh/id_ed25519.pub
  $ sudo lattice flash raspios-lite.img.xz /dev/sdb --name field --count 20 --labels labels.html --broker mqtt://10.0.0.2:1883
  $ sudo lattice flash raspios-lite.img.xz /dev/sdb --name shed --serial arduino=/dev/ttyACM0@115200 --command tank=/usr/local/bin/level
  $ sudo lattice flash raspios-lite.img.xz /dev/sdb --name cellar --modbus 'meter=rtu:///dev/ttyUSB0?unit=1&baud=9600' --map sdm120
  $ sudo lattice flash --verify /dev/sdb
  $ sudo lattice flash --reprovision /dev/sdb --name kitchen --broker mqtt://192.168.1.10:1883
  $ sudo lattice flash raspios-lite.img.xz /dev/sdb --name kitchen --broker mqtt://192.168.1.10:1883 --reprovision`)
    .run(async (options, image, target) => {
      const flashing = await import('../../firmware-shim/flash/flash.ts');
      if (options.verify) {
        if (image === undefined || target !== undefined)
          throw new LatticeError('USAGE', '--verify takes only the target.');
        return flashing.verify(image, options);
      }
      const { isFolder } = await import('../../firmware-shim/flash/boot-folder.ts');
      const isMounted = image !== undefined && target === undefined && (await isFolder(image));
      const isWithoutImage = (isMounted || options.reprovision) && image !== undefined && target === undefined;
      if (target === undefined && !isWithoutImage) {
        const found =
          process.platform === 'linux' ? ` Available targets: ${await flashing.candidatesFor(options)}.` : '';
        const given = image === undefined ? '' : `${image} is not a folder. `;
        throw new LatticeError(
          'USAGE',
          `${given}Specify an image and a target, or a card's mounted boot partition.${found}`,
        );
      }
      const isFleet = options.fleet !== undefined;
      if (!isFleet && (options.maxDevices ?? options.ttl) !== undefined)
        throw new LatticeError('USAGE', '--max-devices and --ttl need --fleet.');
      options.name ??= options.fleet;
      if (options.name === undefined) throw new LatticeError('USAGE', 'The device needs a --name, or use --fleet.');
      const { lockOut } = await import('../offline/accounts/lock-out.ts');
      const { ownName } = await import('../clients/device-names.ts');
      const isOneOfSite =
        !isFleet && options.count === 1 && (options.siteKeyFile ?? options.passwordFile) === undefined;
      const own = isOneOfSite ? await ownName(options, options.name, true) : options.name;
      const all: FlashOptions = {
        ...options,
        ...(isContext(options.data) && {
          remoteKeys: (await import('../clients/site-keys.ts')).siteKeysOf(options.data),
        }),
        checkNames: async (names) => (await import('./flash-site.ts')).assertDeviceNames(options.data, names),
        // A renamed device's new card uses the original name, which its login and topics still have.
        ...(options.reprovision &&
          own !== options.name && { name: own, presentName: options.name, checkNames: async () => {} }),
        lockOut,
      };
      const write = (given: FlashOptions): Promise<number> => {
        if (isMounted) return flashing.flashFolder(image, given);
        return isWithoutImage ? flashing.reprovision(image, given) : flashing.flash(image, target, given);
      };
      if ((options.fleet ?? options.label ?? options.location) === undefined) return write(all);
      return (await import('./flash-site.ts')).flashAtSite(all, write);
    });
}
