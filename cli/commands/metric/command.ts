import { type Command, InvalidArgumentError, Option } from 'commander';
import { meshOptions, run } from '../../../core/command/options.ts';
import { SETTABLE } from './settable.ts';

function number(text: string): number {
  if (/^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i.test(text) && Number.isFinite(Number(text))) return Number(text);
  throw new InvalidArgumentError('It must be a number, such as -0.7, without a unit.');
}

export function addMetricCommands(program: Command): void {
  const metric = program
    .command('metric')
    .description("correct a device's measurements, and set their valid range, unit and label")
    .addHelpText(
      'after',
      '\nExamples:\n  $ lattice metric list\n  $ lattice metric set cellar temperature --offset -0.7',
    );
  meshOptions(metric.command('list [device]'))
    .description('list metrics with their latest and raw values and their settings')
    .addHelpText('after', '\nExamples:\n  $ lattice metric list\n  $ lattice metric list cellar')
    .action(run(async (options, device) => (await load()).listMetrics(device, options)));
  meshOptions(metric.command('set <device> <metric>'))
    .description('calibrate a metric, or set its valid range, unit or label')
    .option('--scale <factor>', 'multiply the raw value', number)
    .option('--offset <number>', 'add this after scaling', number)
    .option('--min <number>', 'treat a lower corrected value as unavailable', number)
    .option('--max <number>', 'treat a higher corrected value as unavailable', number)
    .option('--unit <unit>', 'unit of the corrected value, for a metric that has none')
    .option('--label <text>', 'name to show in the console and Home Assistant')
    .addOption(new Option('--counter', 'the metric is a running total, such as a meter reading'))
    .addOption(new Option('--no-counter', 'the metric is not a running total, despite its name'))
    .addHelpText(
      'after',
      `
The value is raw × scale + offset, in the metric's stored unit; the range applies to the result. Options that you do not name are
kept. The change applies to readings that arrive after it, and their raw values are stored as METRIC~raw.

Examples:
  $ lattice metric set cellar temperature --offset -0.7
  $ lattice metric set cellar temperature --min -50 --max 80
  $ lattice metric set tank level --scale 0.1 --unit cm --label 'Water level'`,
    )
    .action(run(async (options, device, name) => (await load()).setMetric(device, name, options)));
  meshOptions(metric.command('clear <device> <metric>'))
    .description('remove the named settings of a metric, or all of them; stored readings stay')
    .addHelpText(
      'after',
      '\nExamples:\n  $ lattice metric clear cellar temperature --offset\n  $ lattice metric clear cellar temperature',
    )
    .action(run(async (options, device, name) => (await load()).clearMetric(device, name, options)));
  for (const option of SETTABLE) metric.commands.at(-1)?.option(`--${option}`, `remove the ${option} setting`);
}

const load = () => import('./metrics.ts');
