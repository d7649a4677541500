import { InvalidArgumentError, Option } from 'commander';
import { ALERT_SEVERITIES } from '../../../core/protocol/alerts/alert-selection.ts';
import { amount, meshOptions, whole } from '../../arguments/common-options.ts';
import { durationOf } from '../../arguments/duration.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { daysOf } from '../../arguments/weekdays.ts';
import { whereOption } from '../../arguments/where.ts';
import { addContactCommands } from './contact-command.ts';
import { destinationOptions } from './destination-options.ts';
import { addHeartbeatCommands } from './heartbeat-command.ts';

const load = () => import('./alerts.ts');

const expiryOf = (text: string): number => (text === '' || text === 'never' ? 0 : durationOf(text));

const hysteresisOf = (text: string): number | string => (text === 'default' ? text : amount(text));

/** A repeatable option. An empty value gives an empty list. */
const gather = (value: string, before: string[] = []): string[] => (value === '' ? before : [...before, value]);
const patterns = (value: string, before: string[] = []): string[] =>
  value.split(',').reduce((all, each) => gather(each.trim(), all), before);

function escalationsOf(text: string, before: object[] = []): object[] {
  if (text === '') return before;
  const [, after, contact] = /^([^:]+):(.+)$/.exec(text) ?? [];
  if (after === undefined) throw new InvalidArgumentError('Expected a duration and a contact, such as 15m:owner.');
  return [...before, { afterMs: durationOf(after), contact }];
}

/** Lets an empty value give an empty list. */
function clearable(option: Option): Option {
  const { parseArg } = option;
  return option.argParser((text, before: string[] = []) =>
    text === '' ? before : (parseArg?.(text, before) ?? before),
  );
}

function ruleOptions(command: Command): Command {
  return command
    .option('--until <condition>', "recover only when this holds, as in 'temperature < 27'; in place of --hysteresis")
    .option(
      '--for <duration>',
      'how long it must hold (default: 5m for silent, or the longer silence limit of a named device; 10m for site silent, 30s for node down and store unreachable, 10s for automation fault, else 0)',
      durationOf,
    )
    .option(
      '--device <pattern>',
      'device, broker, gateway or site name, or * pattern; repeatable (default: all)',
      patterns,
    )
    .option('--exclude <pattern>', 'except these; repeatable', patterns)
    .option('--location <name>', 'only devices in this location (see `lattice device set`); repeatable', gather)
    .addOption(clearable(whereOption()))
    .option(
      '--hysteresis <amount>',
      'how far back past the threshold a value must go to recover (default: depends on the metric)',
      hysteresisOf,
    )
    .option('--label <text>', 'name to show in the console and in notifications')
    .addOption(
      new Option('--severity <level>', 'default: critical; warning for battery low and site alert').choices(
        ALERT_SEVERITIES,
      ),
    )
    .option(
      '--contact <name>',
      "notify this contact, or nobody; repeatable (default, without other recipients: the site's contact)",
      patterns,
    )
    .option('--notify-scopes', 'notify the own contact of each user whose scope covers the device')
    .option('--no-notify-scopes', 'do not notify them (default)')
    .option(
      '--repeat <duration>',
      'remind this often until acknowledged, or never (default: 4h if critical; less often for missing data)',
      (text) => (text === 'default' ? text : expiryOf(text === 'off' ? '' : text)),
    )
    .option('--ack-expires <duration>', 'when an acknowledgement expires, or never (default: 4h)', expiryOf)
    .option(
      '--escalate <after:contact>',
      'notify a contact if unacknowledged for this long; repeatable',
      escalationsOf,
    );
}

const EDIT_HELP = `
Each option replaces that setting, and '' clears a list, --until or --repeat. --webhook and --email add a destination; the others are kept.

Examples:
  $ lattice alert edit frost --when 'any temperature < 3' --for 10m
  $ lattice alert edit frost --contact staff --repeat 30m --escalate 15m:owner
  $ lattice alert edit frost --location Greenhouse --exclude '' --hysteresis default
  $ lattice alert edit frost --remove-destination 'ntfy ntfy.sh' --webhook https://ntfy.sh/other-topic`;

const ADD_HELP = `
Conditions:
  'any temperature < 2' any field of a quantity (humidity, co2, battery, …) crosses a threshold: >, >=, <, <=, ==, !=
  'soil.moisture < 20'  the same for one metric
  'temperature > @max'  each device's own limit, from its attribute max (see \`lattice device set\`)
  'A and (B or not C)'  combined comparisons, which may use formulas: 'temperature > temperature@outside + 5'
  'action == single'    an event, such as a button press; each occurrence notifies (see \`lattice metric set --kind\`)
  'battery low'         a battery's percentage, flag, level or voltage is low
  silent                a device sends no readings
  anomaly [METRIC]      the anomaly detector flags a metric
  'node down'           a broker or gateway is down, or the quorum is lost
  'disk filling'        a gateway's disk is over 90% full; or 'disk > 80%'
  'readings dropped'    a broker or gateway has lost readings
  'store unreachable'   a gateway cannot write to a store
  'automation fault'    an automation is locked out, has a stale input or is not obeyed; --device matches its name
  'site silent'         a site stops reporting to this hub; --device matches its name
  'site alert'          a site has an alert of at least --severity; with --for, one that nobody there acknowledges

A rule on devices also notifies when it has no data, as from a dead sensor.
A critical alarm is repeated until it is acknowledged. Every rule also publishes to the MQTT topic lattice/alerts/SITE/NAME.

Examples:
  $ lattice alert add freezer --when 'any temperature > -15' --for 5m --device 'freezer-*' --webhook https://ntfy.sh/my-topic
  $ lattice alert add freezer --when 'any temperature > -15' --for 5m --dry-run
  $ lattice alert add bell --when 'action == single' --device doorbell
  $ lattice alert add warm --when 'any temperature > @max' --for 10m --where type=freezer
  $ lattice alert add mould --when 'any humidity > 85 and any temperature > 15' --location Greenhouse --exclude 'test-*'
  $ lattice alert add hot --when 'any temperature > 30' --until 'any temperature < 27' --location Greenhouse
  $ lattice alert add swarm --when 'change(weight, 1h) < -2' --device 'hive-*'
  $ lattice alert add busy --when 'count(pump, today) >= 20 or mean(power, 10m) > 900' --device pump
  $ lattice alert add quiet --when silent --for 30m --webhook https://hooks.slack.com/services/T0/B0/XXXX
  $ lattice alert add nodes --when 'node down' --email ops@example.com --smtp smtps://ops:PASSWORD@mail.example.com`;

export function addAlertCommands(program: Command): void {
  const alert = program
    .command('alert')
    .description('notify people about thresholds, silent devices and mesh faults')
    .details(`
Examples:
  $ lattice alert add freezer --when 'any temperature > -15' --for 5m --webhook https://ntfy.sh/my-topic
  $ lattice alert test freezer
  $ lattice alert list`);
  const ruleCommand = (name: string, description: string): Command =>
    meshOptions(alert.command(name)).description(description).argument('<name>', 'name of the rule');
  const add = ruleCommand('add', 'add an alert rule').requiredOption('--when <condition>', 'the condition; see below');
  ruleOptions(add).option('--replace', 'replace the rule of this name, if there is one', false);
  add.option('--dry-run', 'show when it would have fired in the last 30 days, and add nothing');
  destinationOptions(add)
    .details(ADD_HELP)
    .run(async (options, name) => (await load()).addRule({ ...options, name }));
  const edit = ruleCommand('edit', "change some of a rule's settings").option(
    '--when <condition>',
    'see `lattice alert add --help`',
  );
  ruleOptions(edit).option('--remove-destination <label>', 'as `lattice alert list` shows it; repeatable', gather);
  destinationOptions(edit)
    .details(EDIT_HELP)
    .run(async (options, name) => (await load()).editRule({ ...options, name }));
  meshOptions(alert.command('list'))
    .description('show rules, and pending and firing alerts')
    .details('\nExamples:\n  $ lattice alert list\n  $ lattice alert list --json')
    .run(async (options) => (await load()).listRules(options));
  ruleCommand('test', "send a test notification to a rule's destinations")
    .details('\nExit code 1 if a destination fails.\n\nExample:\n  $ lattice alert test freezer')
    .run(async (options, name) => (await load()).testRule({ ...options, name }));
  ruleCommand('ack', "acknowledge a rule's firing alerts, which stops their reminders and escalation")
    .option('--device <pattern>', 'only these devices or nodes (default: all)')
    .option(
      '--for <duration>',
      "when the acknowledgement expires, or never (default: the rule's --ack-expires)",
      expiryOf,
    )
    .option('--comment <text>', 'shown with the alert, and kept in its history')
    .details(
      "\nThe next firing needs a new acknowledgement.\n\nExample:\n  $ lattice alert ack freezer --comment 'On my way'",
    )
    .run(async (options, name) => (await load()).acknowledge({ ...options, name }));
  ruleCommand('silence', "pause a rule's notifications")
    .option('--for <duration>', 'how long (default: 1h)', durationOf)
    .option('--device <pattern>', 'only these devices or nodes (default: all)')
    .option('--location <name>', 'only the devices that are in this location at the time')
    .addOption(whereOption())
    .option('--reason <text>', 'shown with the silence')
    .addOption(
      new Option('--end', 'end the one-time silences, or those of --between').conflicts(['for', 'days', 'reason']),
    )
    .addOption(new Option('--between <window>', "every day at these times, in the site's time zone").conflicts('for'))
    .option('--days <days>', 'with --between: only on these days, as in mon-fri or sat,sun', daysOf)
    .details(`
An alert that starts during the silence and is still firing at its end notifies then.

Examples:
  $ lattice alert silence freezer --for 2h --device freezer-2 --reason defrosting
  $ lattice alert silence freezer --for 8h --location 'Store 07' --reason refit
  $ lattice alert silence freezer --between 06:00-06:45 --reason 'daily defrost'
  $ lattice alert silence freezer --end`)
    .run(async (options, name) => (await load()).silenceRule({ ...options, name }));
  ruleCommand('remove', 'remove a rule and end its alerts')
    .details('\nExample:\n  $ lattice alert remove freezer')
    .run(async (options, name) => (await load()).removeRule({ ...options, name }));
  meshOptions(alert.command('history'))
    .description('show recent firings, acknowledgements and recoveries, newest first')
    .argument('[name]', 'only this rule')
    .option('--device <pattern>', 'only these devices')
    .option('--limit <n>', 'number of events', whole(1, 1_000), 50)
    .details('\nExamples:\n  $ lattice alert history\n  $ lattice alert history freezer --limit 10 --json')
    .run(async (options, name) => (await load()).showHistory({ ...options, name }));
  addContactCommands(alert);
  addHeartbeatCommands(alert, durationOf);
}
