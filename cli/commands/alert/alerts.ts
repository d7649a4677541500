import { oneLine, printResult } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { type AlertRuleRequest, type AlertSilenceRequest, alertNameSchema } from '../../../core/protocol/index.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { type DestinationOptions, destinationsOf } from './destinations.ts';
import { historyText, listText, previewText, ruleText, silenceText, testText } from './text.ts';

export interface Options {
  data: string;
  json: boolean;
}

interface RuleOptions extends Options {
  name: string;
  device?: string;
}

interface SettingOptions extends Options, DestinationOptions {
  name: string;
  label?: string;
  when?: string;
  until?: string;
  for?: number;
  device?: string[];
  exclude?: string[];
  location?: string[];
  where?: string[];
  hysteresis?: number | string;
  severity?: AlertRuleRequest['severity'];
  contact?: string[];
  notifyScopes?: boolean;
  /** The interval between reminders; 0 turns them off. */
  repeat?: number | 'default';
  ackExpires?: number;
  escalate?: AlertRuleRequest['escalations'];
}

function policyOf({
  label,
  severity,
  contact: contacts,
  notifyScopes: notifiesScopes,
  repeat,
  ackExpires: ackForMs,
  escalate: escalations,
}: SettingOptions) {
  return {
    label,
    severity,
    contacts,
    notifiesScopes,
    repeatMs: repeat === 'default' ? null : repeat,
    ackForMs,
    escalations,
  };
}

export async function addRule(
  options: SettingOptions & { when: string; replace: boolean; dryRun?: boolean },
): Promise<number> {
  const { name, when, for: forMs, device = ['*'], exclude, location: locations, hysteresis, replace } = options;
  if (device.length === 0 || locations?.length === 0 || options.where?.length === 0)
    throw new LatticeError(
      'ALERT_RULE_INVALID',
      options.where?.length === 0 ? '--where needs a value.' : '--device and --location need a value.',
    );
  const body = {
    name,
    when,
    until: options.until,
    forMs,
    devices: options.device,
    exclude,
    locations,
    where: options.where,
    hysteresis: hysteresis === 'default' ? undefined : hysteresis,
    replace,
    ...policyOf(options),
    repeatMs: options.repeat === 'default' ? undefined : options.repeat,
    destinations: destinationsOf(options),
  };
  if (options.dryRun) {
    const { until, devices, where, severity, repeatMs } = body;
    const tried = {
      when,
      until,
      forMs,
      devices,
      exclude,
      locations,
      where,
      hysteresis: body.hysteresis,
      severity,
      repeatMs,
    };
    return printResult(options.json, await callSite(options, ALERTS.preview, { body: tried }), previewText);
  }
  return printResult(options.json, await callSite(options, ALERTS.add, { body }), (rule) => ruleText('Added', rule));
}

export async function editRule(options: SettingOptions & { removeDestination?: string[] }): Promise<number> {
  const {
    when,
    for: forMs,
    device: devices,
    exclude,
    location: locations,
    removeDestination: removeDestinations,
  } = options;
  const hysteresis = options.hysteresis === 'default' ? null : options.hysteresis;
  const until = options.until === '' ? null : options.until;
  const change = {
    when,
    until,
    forMs,
    devices,
    exclude,
    locations,
    where: options.where,
    hysteresis,
    removeDestinations,
    ...policyOf(options),
  };
  const destinations = destinationsOf(options);
  if (destinations.length === 0 && Object.values(change).every((value) => value === undefined))
    throw new LatticeError('USAGE', 'Give a setting to change, such as --when or --for.');
  const rule = await callSite(options, ALERTS.edit, { ...ofRule(options), body: { ...change, destinations } });
  return printResult(options.json, rule, (changed) => ruleText('Changed', changed));
}

export async function listRules(options: Options): Promise<number> {
  return printResult(options.json, await callSite(options, ALERTS.view), listText);
}

export async function testRule(options: RuleOptions): Promise<number> {
  const result = await callSite(options, ALERTS.test, ofRule(options));
  printResult(options.json, result, testText);
  return result.results.every(({ ok }) => ok) ? EXIT.ok : EXIT.failed;
}

export async function acknowledge(options: RuleOptions & { comment?: string; for?: number }): Promise<number> {
  const { name, device, comment } = options;
  const result = await callSite(options, ALERTS.ack, {
    ...ofRule(options),
    body: { device, comment, forMs: options.for },
  });
  return printResult(
    options.json,
    result,
    ({ devices }) => `Acknowledged ${name} on ${oneLine(devices.join(', '), 200)}.`,
  );
}

export async function silenceRule(
  options: RuleOptions & AlertSilenceRequest & { for?: number; end?: true },
): Promise<number> {
  const { for: forMs, between, days, device, location, where, reason, end } = options;
  const rule = await (end
    ? callSite(options, ALERTS.unsilence, { ...ofRule(options), query: { between, device, location, where } })
    : callSite(options, ALERTS.silence, {
        ...ofRule(options),
        body: { forMs, between, days, device, location, where, reason },
      }));
  return printResult(options.json, rule, silenceText);
}

export async function removeRule(options: RuleOptions): Promise<number> {
  await callSite(options, ALERTS.remove, ofRule(options));
  return printResult(options.json, { removed: options.name }, ({ removed }) => `Removed the rule ${removed}.`);
}

export async function showHistory(
  options: Options & { name?: string; device?: string; limit: number },
): Promise<number> {
  const { name, device, limit } = options;
  const query = { rule: name || undefined, device: device || undefined, limit };
  return printResult(options.json, await callSite(options, ALERTS.history, { query }), historyText);
}

function ofRule({ name }: { name: string }): { params: { name: string } } {
  if (!alertNameSchema.safeParse(name).success)
    throw new LatticeError('ALERT_RULE_UNKNOWN', `There is no rule ${name}.`);
  return { params: { name } };
}
