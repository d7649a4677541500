import { Option } from 'commander';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { CONVENTIONS, HTTP_KIND_NAMES } from '../../../core/inputs/index.ts';
import { DEVICE_STATES } from '../../../core/protocol/devices/selector.ts';
import { defineAcl, withGrants } from '../../arguments/account-options.ts';
import { meshOptions, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { batteryLimit, whereOption } from '../../arguments/where.ts';
import { addDeviceImportCommand, attributeOption, isBulk, loginsOption, withSelector } from './bulk-options.ts';
import { hasPollOptions, withPolling, withSetup } from './poll-options.ts';

function withCertificate(command: Command): Command {
  return command
    .option('--certificate', 'also issue a TLS client certificate, which logs in without a password', false)
    .option('--valid-days <n>', 'validity of the certificate (default: 3650)', whole(1, 36_500))
    .option(
      '--out <dir>',
      'folder for NAME.crt, NAME.key and NAME.ca.crt, or - to print them (default: the current folder)',
    );
}

export function addDeviceAccountCommands(device: Command): void {
  const add = withCertificate(withGrants(meshOptions(device.command('add <name>'))))
    .description('create MQTT credentials or an upload URL for a device, or poll it')
    .details(`
Prints the broker URL, username, password and topic to enter in the firmware. Any client id works.
Given a label such as 'Cold room', it derives a name that was never used, such as cold-room.
A kind that sends HTTP requests (${HTTP_KIND_NAMES.join(', ')}) gets a URL instead.
--kind influxdb is for any program that writes to InfluxDB, such as Node-RED or Telegraf.
--kind pi prints a line to paste on a running Raspberry Pi; repeat it to reinstall or replace that Pi.
With --modbus or --poll, the site polls the device instead, and the command prints the first poll.

Examples:
  $ lattice device add 'Cold room'
  $ lattice device add kitchen --json
  $ lattice device add meter --certificate --out certs
  $ lattice device add plug --kind tasmota
  $ lattice device add cellar --kind pi --sensors ds18b20
  $ lattice device add logger --kind http
  $ lattice device add meter --modbus tcp://192.168.1.50:502/1 --map meter.yaml --every 10s
  $ lattice device add inverter --poll http://192.168.1.60/status --every 1m
  $ lattice device add pump --publish 'plant/pump/#' --subscribe 'plant/commands/#'`)
    .addOption(
      new Option(
        '--kind <firmware>',
        "grant the firmware's topics and print its settings (default: Lattice's topics)",
      ).choices([...CONVENTIONS, ...HTTP_KIND_NAMES, 'pi']),
    )
    .option(
      '--sensors <list>',
      'with --kind pi: sensors to add, such as bme280,dht22@17; none removes the earlier ones',
    );
  withPolling(add).run(async (options, name) => {
    if (options.kind === 'pi') {
      const others = ['certificate', 'validDays', 'out', 'publish', 'subscribe', 'deny'];
      if (hasPollOptions(options) || others.some((key) => add.getOptionValueSource(key) === 'cli'))
        throw new LatticeError('USAGE', '--kind pi takes no options for certificates, topics or polling.');
      return (await import('./pi.ts')).addPi(name, options);
    }
    if (options.sensors !== undefined) throw new LatticeError('USAGE', '--sensors needs --kind pi.');
    if (hasPollOptions(options)) return (await import('./polled.ts')).savePolled('add', name, options);
    return (await import('./accounts.ts')).deviceAdd(name, options);
  });
  addDeviceImportCommand(device);
  defineAcl(device, 'plug').run(async (options, name) => (await import('./accounts.ts')).deviceAcl(name, options));
  meshOptions(device.command('list'))
    .description('list registered devices and those that have published')
    .option('--site <name>', 'a site whose readings arrive over a bridge (default: this site)')
    .addOption(whereOption())
    .addOption(new Option('--state <state>', 'only devices in this state').choices(DEVICE_STATES))
    .option('--battery <low|percent>', 'only devices whose battery is low, or below this charge', batteryLimit)
    .addOption(new Option('--csv', 'print the columns that `device import` reads').conflicts(['json', 'site']))
    .details(`
Examples:
  $ lattice device list
  $ lattice device list --where type=freezer --where 'location=Store 01'
  $ lattice device list --where 'firmware!=1.2.*' --state online
  $ lattice device list --battery 30
  $ lattice device list --csv > devices.csv`)
    .run(async (options) =>
      options.csv
        ? (await import('./list-csv.ts')).deviceListCsv(options)
        : (await import('./list.ts')).deviceList(options),
    );
  meshOptions(device.command('show <name>'))
    .description("show a device's account and latest values")
    .option('--site <name>', 'a site whose readings arrive over a bridge (default: this site)')
    .details('\nExample:\n  $ lattice device show kitchen')
    .run(async (options, name) => (await import('./show.ts')).deviceShow(name, options));
  const set = withSelector(meshOptions(device.command('set [name]')))
    .description(
      "set a device's label, location, attributes and silence limit, how it is polled, or a Pi's sensors and inputs",
    )
    .details(`
The label and location are shown in the console and by device list. An empty text removes one, or all headers.
Polling settings that are not given stay as they are.
With a pattern or --where, it sets the location, attributes or silence limit of all matching devices, and asks first.

For a Raspberry Pi, the options add sensors and inputs, or change those of the same name; all others stay. --serial,
--command, --modbus, --map and the GPIO options are repeatable, and take NAME= as in \`lattice flash\`. The change is
signed, and the Pi rolls it back unless it keeps reporting. The command waits for the outcome, and exits with 1 if the
change was refused or rolled back. An offline Pi takes it when it returns. --inputs lists what the Pi has.

Examples:
  $ lattice device set kitchen --label 'Freezer 2' --location Cellar
  $ lattice device set kitchen --location ''
  $ lattice device set kitchen --silent-after 1h
  $ lattice device set kitchen --attribute type=freezer --attribute max=-15
  $ lattice device set 'fr-*' --where 'location=Store 01' --attribute max=-18
  $ lattice device set pool --away
  $ lattice device set meter --every 1m --map meter.yaml
  $ lattice device set shed --sensors dht22@17 --reboot
  $ lattice device set shed --command tank=/usr/local/bin/level --every 5m
  $ lattice device set shed --gpio-input door=27,pull-up --gpio-output fan=18,active-low
  $ lattice device set shed --remove tank,dht22@17
  $ lattice device set shed --inputs`)
    .option('--label <text>', 'display name, up to 100 characters')
    .option('--location <text>', 'where the device is, up to 100 characters')
    .addOption(attributeOption())
    .option('--silent-after <duration>', 'how long it may send nothing: 10s to 30d, or auto for the learned limit')
    .option('--away', 'put it away for the season: no rule reports its silence, until it reports again')
    .option('--no-away', 'expect its readings again');
  withSetup(withPolling(set));
  // A Pi takes several of these, and a polled device the last.
  const repeated = { modbus: [] as string[], map: [] as string[] };
  for (const [key, values] of Object.entries(repeated)) set.on(`option:${key}`, (value: string) => values.push(value));
  set.run(async (options, name) => {
    const setup = await import('./setup.ts');
    if (isBulk(name, options)) {
      if ((options.label ?? options.away) !== undefined || hasPollOptions(options) || setup.hasPiOptions(options))
        throw new LatticeError('USAGE', 'Several devices take only --location, --attribute and --silent-after.');
      return (await import('./bulk.ts')).setMatching(name, options);
    }
    if (options.away !== undefined)
      return (await import('./labels.ts')).setAway(
        name,
        options,
        hasPollOptions(options) || setup.hasPiOptions(options),
      );
    if (setup.hasPiOptions(options) || (hasPollOptions(options) && (await setup.isPi(name, options))))
      return setup.setPi(name, { ...options, ...repeated });
    if (hasPollOptions(options)) return (await import('./polled.ts')).savePolled('set', name, options);
    return (await import('./labels.ts')).deviceSet(name, options);
  });
  withSelector(withCertificate(meshOptions(device.command('rotate [name]'))))
    .description('issue a new password or upload URL, and revoke the earlier passwords and certificates')
    .details(`
The device is disconnected; its persistent session is kept.
With a pattern or --where, it shows the count, asks, and writes the new logins to a private file.

Examples:
  $ lattice device rotate kitchen
  $ lattice device rotate meter --certificate
  $ lattice device rotate --where 'location=Store 01' --logins store-01.csv`)
    .addOption(loginsOption().conflicts(['certificate', 'validDays', 'out']))
    .run(async (options, name) => {
      if (!isBulk(name, options) && options.logins === undefined)
        return (await import('./accounts.ts')).deviceRotate(name, options);
      if (options.certificate || (options.validDays ?? options.out) !== undefined)
        throw new LatticeError(
          'USAGE',
          'Certificates are issued for one device at a time. For passwords, use --logins.',
        );
      return (await import('./bulk.ts')).rotateMatching(name, options);
    });
  withSelector(meshOptions(device.command('remove [name]')))
    .description("revoke a device's access and clear its live state")
    .details(`
Closes its connections and deletes its sessions, retained messages and Home Assistant discovery.
Its history, shadow, label and location are kept. With a pattern or --where, it shows the count, and asks first.

Examples:
  $ lattice device remove kitchen --yes
  $ lattice device remove 'test-*'
  $ lattice device remove --where 'location=Store 07'
  $ lattice device remove --simulated`)
    .option('--simulated', 'instead of a name: all devices that `lattice sim` left behind', false)
    .option('--delete-history', 'with --simulated: also delete their readings', false)
    .run(async (options, name) => {
      if (options.simulated === ((name ?? options.where) !== undefined))
        throw new LatticeError('USAGE', "Give a device's name, a pattern or --where, or else --simulated.");
      if (options.deleteHistory && !options.simulated)
        throw new LatticeError('USAGE', '--delete-history needs --simulated; see `lattice data delete`.');
      if (options.simulated) return (await import('./simulated.ts')).removeSimulated(options);
      if (isBulk(name, options)) return (await import('./bulk-access.ts')).removeMatching(name, options);
      return (await import('./accounts.ts')).deviceRemove(name, options);
    });
}
