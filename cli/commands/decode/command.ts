import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { ruleFlags } from '../input/command.ts';

export function addDecodeCommand(program: Command): void {
  ruleFlags(meshOptions(program.command('decode')))
    .description('show what a message would store, or why not')
    .argument('<topic>', 'MQTT topic')
    .argument('<payload>', 'its payload; - reads standard input')
    .option('--hex', 'the payload is the hex notation of a binary one')
    .option('--account <name>', 'the login or bridge that publishes it (default: an operator)')
    .option('--config <file>', "a gateway's YAML configuration (default: settings.yaml in the data folder)")
    .details(`
Runs the gateway's decoders and your rules. It needs no running mesh and publishes nothing, so it knows
neither the units and aliases that earlier messages declared nor the store's field count.
With options of \`lattice input add\`, such as --codec, it tries that rule instead of yours.
Exit code 1 if the message is rejected or ignored.

Examples:
  $ lattice decode mesh/v1/home/kitchen/state '{"temperature":21.5}'
  $ lattice decode tele/plug/SENSOR '{"ENERGY":{"Power":61,"Total":154.4}}' --json
  $ lattice decode soil/frame 01755C --hex --codec decoder.js --port 85
  $ lattice decode spBv1.0/plant/NBIRTH/edge - < birth.bin`)
    .run(async (options, topic, payload) => (await import('./decode.ts')).decode(topic, payload, options));
}
