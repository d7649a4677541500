import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { AUTOMATIONS } from '../../../core/operations/automations.ts';
import type { AutomationRequest, SwitchRequest } from '../../../core/protocol/automations/automations.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { addedText, changedText, historyText, listText, switchedText, testText } from './text.ts';
import { runsFrom, type TimeFlags } from './times.ts';

interface Options {
  data: string;
  json: boolean;
  name: string;
}

type Flags = Partial<Record<'for' | 'minOn' | 'minOff' | 'maxRun' | 'deviceTimer', number>> & {
  stale?: Record<string, number>;
} & Partial<Record<'device' | 'location', string[]>>;

export async function add(options: Options & Flags & TimeFlags & Omit<AutomationRequest, 'cron'>): Promise<number> {
  const { name, when, exclude, hysteresis, between, safe, onEnter, onLeave, replace } = options;
  const { '': staleMs, ...byInput } = options.stale ?? {};
  const body: AutomationRequest = {
    name,
    when,
    label: options.label,
    until: options.until,
    devices: options.device,
    exclude,
    locations: options.location,
    forMs: options.for,
    hysteresis,
    between,
    ...runsFrom(options),
    switch: options.switch,
    minOnMs: options.minOn,
    minOffMs: options.minOff,
    maxRunMs: options.maxRun,
    staleMs,
    staleMsByInput: Object.keys(byInput).length > 0 ? byInput : undefined,
    deviceTimerMs: options.deviceTimer,
    safe,
    onEnter,
    onLeave,
    replace,
  };
  return printResult(options.json, await callSite(options, AUTOMATIONS.add, { body }), addedText);
}

export async function list(options: Omit<Options, 'name'>): Promise<number> {
  return printResult(options.json, await callSite(options, AUTOMATIONS.view), listText);
}

export async function change(verb: 'pause' | 'resume' | 'remove', options: Options): Promise<number> {
  const automation = await callSite(options, AUTOMATIONS[verb], { params: { name: options.name } });
  return printResult(options.json, automation, (each) => changedText(verb, each));
}

export async function test(options: Options & { value?: string[]; run?: 'enter' | 'leave' }): Promise<number> {
  const { name, value = [], run } = options;
  const values = value.map((text): [string, string] => {
    const [, metric, given = ''] = /^([^=]+)=(.+)$/.exec(text) ?? [];
    if (metric === undefined) throw new LatticeError('USAGE', 'Give --value as in temperature=35.');
    return [metric, given];
  });
  const result = await callSite(options, AUTOMATIONS.test, { params: { name }, body: { values, run } });
  printResult(options.json, result, testText);
  return result.results.some(({ error }) => error !== undefined) ? EXIT.failed : EXIT.ok;
}

export async function history(options: Omit<Options, 'name'> & { name?: string; limit: number }): Promise<number> {
  const query = { name: options.name || undefined, limit: options.limit };
  return printResult(options.json, await callSite(options, AUTOMATIONS.history, { query }), historyText);
}

/** Works without a quorum, so that a pump can always be stopped; the audit entry then follows later. */
export async function switchDevice(
  options: Options & { state: string; for?: number; deviceTimer?: number },
): Promise<number> {
  const [device = '', ...output] = options.name.split(':');
  const params = { site: loadEndpoints(resolve(options.data)).site, device };
  const body = {
    state: options.state as SwitchRequest['state'],
    ...(output.length > 0 && { output: output.join(':') }),
    ...(options.for !== undefined && { forMs: options.for }),
    ...(options.deviceTimer !== undefined && { deviceTimerMs: options.deviceTimer }),
  };
  const view = await callSite(options, AUTOMATIONS.switch, { params, body });
  printResult(options.json, view, switchedText);
  if (body.state === 'off' && body.forMs !== undefined && (view.automation === undefined || view.pausedState === 'off'))
    io().stderr.write(`${view.switch} has no active automation, so it stays off when that time is up.\n`);
  return view.problem === undefined ? EXIT.ok : EXIT.failed;
}
