import { InvalidArgumentError, Option } from 'commander';
import { meshOptions, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const FORMATS = ['json', 'value', 'line-protocol', 'senml', 'refine', 'codec', 'cbor', 'protobuf'];

const pairs =
  (isNumeric: boolean) =>
  (text: string, earlier: object = {}): object => {
    const [, field, value] = /^([^=]+)=(.+)$/.exec(text) ?? [];
    if (field === undefined || (isNumeric && !Number.isFinite(Number(value))))
      throw new InvalidArgumentError(`Write it as FIELD=${isNumeric ? 'NUMBER' : 'TEXT'}.`);
    return { ...earlier, [field]: isNumeric ? Number(value) : value };
  };

export function ruleFlags(command: Command): Command {
  return command
    .option('--device <name>', 'device name; {name} is a capture or a JSON field (default: the publishing account)')
    .addOption(new Option('--format <format>', 'payload format (default: from the latest message)').choices(FORMATS))
    .option('--metric <name>', 'name of a bare value, or prefix of the fields (default: from the topic)')
    .option('--time <field>', 'JSON field with the timestamp')
    .option('--pick <fields>', 'store only these fields', (text, all: string[] = []) => [...all, ...text.split(',')])
    .option('--rename <field=name>', 'store a field under another name', pairs(false))
    .option('--scale <field=factor>', 'multiply a field', pairs(true))
    .option('--offset <field=number>', 'add to a field after scaling', pairs(true))
    .option('--unit <field=unit>', "a field's unit after scaling; known quantities are converted", pairs(false))
    .option('--codec <file>', "JavaScript that decodes the payload, such as a vendor's LoRaWAN codec")
    .addOption(new Option('--proto <file>', 'the .proto file for the format protobuf').conflicts('codec'))
    .option('--message <type>', 'protobuf message type (default: the only one that no other contains)')
    .option('--encoding <encoding>', 'how the device sends bytes: raw, hex or base64 (default: from its messages)')
    .option('--port <n>', "a codec's fPort, if the message has none (default: 1)", whole(0, 255));
}

export function addInputCommands(program: Command): void {
  const input = program
    .command('input')
    .description('list the topics that nothing reads, and add rules that store them')
    .details('\nExamples:\n  $ lattice input list\n  $ lattice input add boiler/flow_temperature');
  meshOptions(input.command('list'))
    .description("list the rules, and the devices' topics that no decoder or rule reads")
    .details('\nExamples:\n  $ lattice input list')
    .run(async (options) => (await load()).listInputs(options));
  ruleFlags(meshOptions(input.command('add <topic>')))
    .description('store a topic, or refine what a decoder makes of it')
    .addOption(new Option('--ignore', 'neither store nor list the topic').conflicts('format'))
    .option('--sample <payload>', 'preview this payload instead of the latest message')
    .option('--hex', 'the sample is the hex notation of a binary payload')
    .option('--dry-run', 'only show the rule and its preview', false)
    .details(`
The rule applies from the next message, without a restart, and is recorded in the audit log. Field options can be repeated,
and name a field as it is before --rename. Adding a topic again changes its rule; remove it to start over.

Examples:
  $ lattice input add boiler/flow_temperature
  $ lattice input add 'plant/{device}/{metric}' --dry-run
  $ lattice input add roof/data --rename t=temperature --scale t=0.1 --unit t=°F
  $ lattice input add tele/plug/SENSOR --offset temperature=-0.4
  $ lattice input add 'v3/farm@ttn/devices/+/up' --codec decoder.js
  $ lattice input add soil/frame --codec decoder.js --port 85 --sample 01755C --hex
  $ lattice input add meter/data --format protobuf --proto meter.proto
  $ lattice input add 'boiler/log/#' --ignore`)
    .run(async (options, topic) => (await load()).addInput(topic, options));
  meshOptions(input.command('source <topic>'))
    .description("print a rule's codec or .proto file")
    .details('\nExamples:\n  $ lattice input source soil/frame > decoder.js')
    .run(async (options, topic) => (await load()).printSource(topic, options));
  meshOptions(input.command('remove <topic>'))
    .description('remove an added rule; stored readings stay')
    .details('\nExamples:\n  $ lattice input remove boiler/flow_temperature')
    .run(async (options, topic) => (await load()).removeInput(topic, options));
}

const load = () => import('./inputs.ts');
