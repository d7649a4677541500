import { InvalidArgumentError, Option } from 'commander';
import { METRIC_KINDS } from '../../../core/protocol/devices/number-kinds.ts';
import { amount, meshOptions } from '../../arguments/common-options.ts';
import { positiveDurationOf } from '../../arguments/duration.ts';
import { KINDS_HELP, kindOption } from '../../arguments/kind-option.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { SETTABLE } from './settable.ts';

function number(text: string): number {
  if (/^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i.test(text) && Number.isFinite(Number(text))) return Number(text);
  throw new InvalidArgumentError('It must be a number, such as -0.7, without a unit.');
}

const PROFILE_HELP =
  'With a pattern, or profile:NAME, the change goes into a profile, and so also covers devices that come later.';

export function addMetricCommands(program: Command): void {
  const metric = program
    .command('metric')
    .description("correct a device's measurements, set their valid range, unit and label, and compute new ones")
    .details('\nExamples:\n  $ lattice metric list\n  $ lattice metric set cellar temperature --offset -0.7');
  meshOptions(metric.command('list [device]'))
    .description('list metrics with their latest and raw values and their settings')
    .details('\nExamples:\n  $ lattice metric list\n  $ lattice metric list cellar')
    .run(async (options, device) => (await load()).listMetrics(device, options));
  meshOptions(metric.command('units'))
    .description('list the metrics whose unit is unknown until you confirm it')
    .details('\nExamples:\n  $ lattice metric units\n  $ lattice metric set plug energy --sent-in Wh --all')
    .run(async (options) => (await load()).listUnknownUnits(options));
  meshOptions(metric.command('set <device> <metric>'))
    .description('calibrate a metric, or set its valid range, kind, unit or label')
    .option('--scale <factor>', 'multiply the raw value', number)
    .option('--offset <number>', 'add this after scaling', amount)
    .option('--min <number>', 'treat a lower corrected value as unavailable', amount)
    .option('--max <number>', 'treat a higher corrected value as unavailable', amount)
    .option('--unit <unit>', 'unit of the corrected value, if the device states none or a wrong one')
    .option('--sent-in <unit>', 'unit that the device sends without saying so; sets the scale and offset')
    .option('--all', 'with --sent-in: also for every other device of its model or input rule, now and later')
    .option('--label <text>', 'name to show in the console and Home Assistant')
    .option('--states <on/off>', 'words to show for true (1) and false (0), such as open/closed')
    .addOption(kindOption('what the values mean', METRIC_KINDS).conflicts('counter'))
    .addOption(new Option('--counter', 'like --kind total, or daily for a name such as energy_today'))
    .addOption(new Option('--no-counter', 'like --kind measurement'))
    .option('--optional', 'do not alert when it is missing, as for a probe that was removed')
    .option('--verbatim', 'store error values, such as a sudden 85 °C, and values flagged as invalid')
    .details(`
The value is raw × scale + offset, in the metric's stored unit; the range applies to the result. An offset or a limit may have a
unit, as in --max 41F. Options that you do not name are kept.
The change applies to readings that arrive after it, and their raw values are stored as METRIC~raw.
${PROFILE_HELP}

${KINDS_HELP}
  event        something that happens, such as a button press; each occurrence notifies, and it has no present value
A kind applies to the stored readings too, including imported ones.

Examples:
  $ lattice metric set cellar temperature --offset -0.7
  $ lattice metric set cellar temperature --min -50 --max 80
  $ lattice metric set 'hive-*' weight --scale 0.001 --unit kg
  $ lattice metric set node current --sent-in mA
  $ lattice metric set grid energy --kind net
  $ lattice metric set doorbell button --kind event
  $ lattice metric set tank level --scale 0.1 --unit cm --label 'Water level'`)
    .run(async (options, device, name) => (await load()).setMetric(device, name, options));
  meshOptions(metric.command('clear <device> <metric>'))
    .description('remove the named settings of a metric, or all of them; stored readings stay')
    .details(
      '\nExamples:\n  $ lattice metric clear cellar temperature --offset\n  $ lattice metric clear cellar temperature',
    )
    .run(async (options, device, name) => (await load()).clearMetric(device, name, options));
  for (const option of SETTABLE) metric.commands.at(-1)?.option(`--${option}`, `remove the ${option} setting`);
  meshOptions(metric.command('add <device> <name>'))
    .description('add a metric that a formula computes, or replace its formula')
    .requiredOption(
      '--formula <expression>',
      "arithmetic over the device's metrics, and other devices' as METRIC@DEVICE",
    )
    .option(
      '--max-age <duration>',
      'ignore an older input (default: the silence limit of its sensor)',
      positiveDurationOf,
    )
    .option('--unit <unit>', "unit of the result (default: a built-in function's)")
    .option('--label <text>', 'name to show in the console and Home Assistant')
    .details(`
Operators: + - * / % ^, < <= > >= == !=, and, or, not, CONDITION ? A : B
Functions: dew_point(°C, %), vpd(°C, %), absolute_humidity(°C, %), sea_level_pressure(hPa, metres, °C),
           abs, min, max, avg, round, floor, ceil, sqrt, pow, exp, ln, log10, clamp
Over a window: change, rate (per hour), mean, min, max and count, as in mean(temperature, 10m) or count(pump, today)
A missing or stale input gives no value. A new device name creates a virtual device, which reports whenever its inputs do.
${PROFILE_HELP}

Examples:
  $ lattice metric add greenhouse dew_point --formula 'dew_point(temperature, humidity)'
  $ lattice metric add greenhouse gain --formula 'temperature - temperature@outside' --unit K
  $ lattice metric add 'hive-*' honey --formula 'weight - 21.5'
  $ lattice metric add house power --formula 'power@plug-1 + power@plug-2'`)
    .run(async (options, device, name) => (await load()).addMetric(device, name, options));
  meshOptions(metric.command('remove <device> <name>'))
    .description('remove a computed metric; its stored values stay')
    .details('\nExamples:\n  $ lattice metric remove greenhouse dew_point')
    .run(async (options, device, name) => (await load()).removeMetric(device, name, options));
}

const load = () => import('./metrics.ts');
