import { connectionOptions, jsonOption, qosOption, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addSubCommand(program: Command): void {
  connectionOptions(program.command('sub [filters...]'))
    .description('print MQTT messages (default: all readings)')
    .option('--corrected', "print all readings as they are stored: the same as the filter '$readings/#'", false)
    .addOption(qosOption())
    .option('--count <n>', 'exit after N messages (default: never)', whole(1, Number.MAX_SAFE_INTEGER))
    .addOption(jsonOption())
    .details(`
Without a filter, prints each reading once: a message on a \`state\` topic as the device sent it, and any other
(Tasmota, Zigbee, backfills) decoded and corrected, from $readings/{site}/{device}.

Examples:
  $ lattice sub
  $ lattice sub --corrected                           with calibration and formulas for all devices
  $ lattice sub '$readings/home/plug'                 one device; the quotes keep $ from the shell
  $ lattice sub 'mesh/v1/+/+/deadletter'              rejected messages
  $ lattice sub 'mesh/v1/home/mote-1/#' --count 5 --json`)
    .run(async (options, filters) => {
      const { sub } = await import('./sub.ts');
      return sub({ ...options, filters: options.corrected ? [...filters, '$readings/#'] : filters });
    });
}
