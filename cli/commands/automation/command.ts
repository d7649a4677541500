import { Argument, InvalidArgumentError, Option } from 'commander';
import { amount, meshOptions, whole } from '../../arguments/common-options.ts';
import { durationOf } from '../../arguments/duration.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const load = () => import('./automations.ts');
const gather = (value: string, before: string[] | undefined): string[] => [...(before ?? []), value];
const gatherList = (text: string, before: string[] = []): string[] => [...before, ...text.trim().split(/\s*,\s*/)];
const gatherDuration = (text: string, before: number[] = []): number[] => [...before, durationOf(text)];
const timerOf = (text: string): number => (/^(off|none|0)$/.test(text) ? 0 : durationOf(text));
const TIMER_HELP =
  "the device's own timer switches it off this long after Lattice fails; `off` for none (default: 5m, where it is certain to work)";
const examples = (...lines: string[]): string =>
  `\nExamples:\n${lines.map((line) => `  $ lattice ${line}`).join('\n')}`;

/** Adds one `INPUT=DURATION` argument to the durations by input. A bare `DURATION` is the default, stored under the key ''. */
function staleOf(text: string, before: Record<string, number> | undefined): Record<string, number> {
  const at = text.lastIndexOf('=');
  return {
    ...before,
    [text
      .slice(0, Math.max(0, at))
      .trim()
      .replace(/^any +/, '')]: durationOf(text.slice(at + 1).trim()),
  };
}

const FAN = "automation add fan --when 'temperature > 30' --device greenhouse --switch plug-fan";
const ADD_HELP = `
The automation is on while its condition holds and its schedule allows. Times are in the site's zone.

Actions:
  'publish TOPIC PAYLOAD'       an MQTT message, not retained
  'call DEVICE METHOD [JSON]'   as \`lattice device call\`
  'shadow DEVICE JSON'          desired settings
  'webhook URL'                 one POST, without retries

This is no safety system; see docs/automation-safety.md.
${examples(
  FAN,
  "automation add vent --when 'temperature > 30' --until 'temperature < 27' --device greenhouse --switch vent",
  "automation add heat --when 'temperature < 4' --device 'bed-*' --switch strip:2 --min-off 5m --max-run 2h",
  'automation add water --at 06:00,18:30 --duration 10m --switch pi:pump',
  'automation add lawn --at 06:00 --duration 20m --at 18:30 --duration 5m --days mon,thu --switch valve',
  'automation add lamp --between 22:00-06:00 --switch plug-lamp',
)}`;

/** Refuses a second --days, which a user would expect to apply only to the second start time, as a second --duration does. */
function daysOf(text: string, before: string[] | undefined): string[] {
  if (before) throw new InvalidArgumentError('Give --days once, for all times. For different days, repeat --cron.');
  return gatherList(text);
}

export function addAutomationCommands(program: Command): void {
  const group = program
    .command('automation')
    .description('switch devices on readings and schedules')
    .details(examples(FAN, 'automation list'));
  const named = (name: string, description: string): Command =>
    meshOptions(group.command(name)).description(description).argument('<name>', 'name of the automation');
  named('add', 'add an automation')
    .option('--when <condition>', 'a condition on metrics, as for an alert')
    .option('--until <condition>', 'once on, stay on until this holds; instead of --hysteresis')
    .option('--device <pattern>', 'sensor name or * pattern; repeatable; any one sensor switches on', gather)
    .option('--exclude <pattern>', 'leave out these sensors; repeatable', gather)
    .option('--location <name>', 'only sensors in this location; repeatable', gather)
    .option('--for <duration>', 'how long the condition must hold first', durationOf)
    .option('--hysteresis <amount>', 'how far back past the threshold to switch off (default: by metric)', amount)
    .option('--between <window>', 'only at these times of day, as in 22:00-06:00; repeatable', gatherList)
    .option('--at <times>', 'only for --duration from these times of day, as in 06:00,18:30; repeatable', gatherList)
    .option('--days <days>', 'the weekdays of --at, as in mon,thu (default: all)', daysOf)
    .option('--cron <expression>', 'instead of --at: the times as a cron expression; repeatable', gather)
    .option('--duration <duration>', 'how long a run lasts; give one for all times, or one for each', gatherDuration)
    .option('--switch <device>', 'the plug or relay, as DEVICE or DEVICE:OUTPUT')
    .option('--min-on <duration>', 'minimum on time', durationOf)
    .option('--min-off <duration>', 'minimum off time', durationOf)
    .option('--max-run <duration>', 'then stay off until the condition or the schedule has ended', durationOf)
    .option(
      '--stale <duration>',
      "a reading counts for this long (default: the sensor's silence limit); for one input, as in power@solar=1m; repeatable",
      staleOf,
    )
    .option('--device-timer <duration>', TIMER_HELP, timerOf)
    .addOption(new Option('--safe <state>', 'state without a fresh reading (default: off)').choices(['off', 'on']))
    .option('--on-enter <action>', 'run when it turns on; repeatable', gather)
    .option('--on-leave <action>', 'run when it turns off; repeatable', gather)
    .option('--label <text>', 'the name that the console shows')
    .option('--replace', 'replace the automation of this name, if there is one', false)
    .details(ADD_HELP)
    .run(async (options, name) => (await load()).add({ ...options, name }));
  meshOptions(group.command('list'))
    .description('show automations and the state of their switches')
    .details(examples('automation list', 'automation list --json'))
    .run(async (options) => (await load()).list(options));
  named('test', 'show what an automation would do, without switching')
    .option('--value <metric=value>', 'assume this value, as in temperature=35 or power@solar=900; repeatable', gather)
    .addOption(new Option('--run <actions>', 'really run these actions').choices(['enter', 'leave']))
    .details(examples('automation test fan --value temperature=35', 'automation test fan --run enter'))
    .run(async (options, name) => (await load()).test({ ...options, name }));
  for (const [verb, description] of [
    ['pause', 'pause an automation, and put its switch in the safe state'],
    ['resume', 'resume a paused or stopped automation, or end its lockout'],
    ['remove', 'remove an automation, and put its switch in the safe state'],
  ] as const) {
    named(verb, description)
      .details(examples(`automation ${verb} fan`))
      .run(async (options, name) => (await load()).change(verb, { ...options, name }));
  }
  meshOptions(group.command('history'))
    .description('show recent switching and faults, newest first')
    .argument('[name]', 'only this automation or switch')
    .option('--limit <n>', 'number of events', whole(1, 1_000), 50)
    .details(examples('automation history', 'automation history fan --limit 10 --json'))
    .run(async (options, name) => (await load()).history({ ...options, name }));
}

export function addSwitchCommand(device: Command): void {
  meshOptions(device.command('switch'))
    .description('switch a plug or relay by hand')
    .argument('<device>', 'DEVICE or DEVICE:OUTPUT')
    .addArgument(new Argument('<state>', '`auto` ends an override').choices(['on', 'off', 'auto']))
    .option('--for <duration>', 'how long (default: 1h if an automation drives the switch)', durationOf)
    .option('--device-timer <duration>', TIMER_HELP, timerOf)
    .details(`
After --for, the automation takes over again; a switch without one is turned off. An \`on\` also ends at the automation's --max-run.
Exit code 1 if the device does not confirm.
${examples('device switch plug-fan off --for 2h', 'device switch plug-fan auto', 'device switch strip:2 on')}`)
    .run(async (options, name, state) => (await load()).switchDevice({ ...options, name, state }));
}
