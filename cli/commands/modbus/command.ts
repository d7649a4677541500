import { jsonOption, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const READ_HELP = `
URLs:
  tcp://HOST:502/UNIT          Modbus TCP
  rtu+tcp://HOST:PORT/UNIT     RTU through a transparent serial server
  rtu:///dev/ttyUSB0?unit=1&baud=9600&parity=none&stopBits=1
  Each also takes timeout=2s and pause=100ms.
  tcp:// takes transactionId=ignore, for a gateway that returns another id.

Addresses:
  input:0, holding:0x156, coil:3, discrete:0    on the wire, from 0
  30001, 40343, 400343, 00004                   a manual's number, from 1
  342                                           on the wire, in both register tables

It only reads, and needs no running site. Stop other masters on a serial line first.
Exit code 1 if the address or a point of the map cannot be read, 3 if the device does not respond.

Examples:
  $ lattice modbus read tcp://192.168.1.40:502/1 30001
  $ lattice modbus read tcp://192.168.1.40:502/1 holding:342 --json
  $ lattice modbus read 'rtu:///dev/ttyUSB0?unit=1&baud=2400' --map sdm120`;

const MAPS_HELP = `
Examples:
  $ lattice modbus maps
  $ lattice modbus maps sdm630 > meter.yaml`;

export function addModbusCommands(program: Command): void {
  const modbus = program.command('modbus').description('try the registers and maps of a Modbus device');
  modbus
    .command('read')
    .description('show a register in every type and byte order, and its neighbors; or try a map')
    .argument('<url>', 'the bus and the unit')
    .argument('[address]', 'the register, coil or discrete input')
    .option('--map <name|file>', 'read every point of this map instead')
    .option('--length <registers>', 'registers to show as text (default: 4)', whole(1, 125))
    .addOption(jsonOption())
    .details(READ_HELP)
    .run(async (options, url, address) => (await import('./read.ts')).read(url, address, options));
  modbus
    .command('maps')
    .description('list the shipped register maps, or check and print one')
    .argument('[name|file]', 'the map to print as YAML')
    .addOption(jsonOption())
    .details(MAPS_HELP)
    .run(async (options, name) => (await import('./maps.ts')).maps(name, options));
}
