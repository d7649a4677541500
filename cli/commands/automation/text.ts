import { oneLine, table } from '../../../core/base/command/output.ts';
import type * as api from '../../../core/protocol/automations/automations.ts';
import { protectionText, span, triggerText } from '../../../core/protocol/wording/automation-text.ts';

const time = (atMs: number): string => `${new Date(atMs).toISOString().slice(0, 19)}Z`;
const lines = (...parts: (string | false | undefined)[]): string =>
  parts.flatMap((part) => (part ? oneLine(part, 2_000) : [])).join('\n');

function reasonText({ reason, overrideUntilMs }: Pick<api.SwitchView, 'reason' | 'overrideUntilMs'>): string {
  return overrideUntilMs === undefined ? reason : `${reason} until ${time(overrideUntilMs)}`;
}

export function addedText(automation: api.Automation): string {
  const { name, switch: target, when, staleMs, safe, state, warnings } = automation;
  const exceptions = Object.entries(automation.staleMsByInput ?? {}).map(([input, ms]) => ` (${input}: ${span(ms)})`);
  return lines(
    `Added the automation ${name}: ${target === undefined ? 'it' : target} is on ${triggerText(automation)}.`,
    when !== undefined &&
      `Without a reading for ${span(staleMs)}${exceptions.join('')}, it is ${safe}. By default, a contact's state holds while its device is online.`,
    state !== undefined && `It is ${state} now (${reasonText(automation)}).`,
    automation.isPaused && `It stays paused until: lattice automation resume ${name}`,
    ...warnings.map((warning) => `Warning: ${warning}`),
    target !== undefined && `This is no safety system. ${timerText(automation)}`,
  );
}

function timerText({ deviceTimerMs, offAfterMs, canUseDeviceTimer, isTimerUncertain, safe }: api.Automation): string {
  if (offAfterMs !== undefined && isTimerUncertain) return 'If Lattice fails, the switch may stay on.';
  if (offAfterMs !== undefined)
    return `If Lattice fails, the device's timer switches it off within ${span(offAfterMs)}.`;
  const advice =
    canUseDeviceTimer && !isTimerUncertain
      ? ' To have it go off, repeat this command with --replace --device-timer 5m.'
      : ' Give the device a timeout of its own (docs/automation-safety.md).';
  return `If Lattice fails, the switch stays as it is.${safe === 'off' && deviceTimerMs !== 0 ? advice : ''}`;
}

export function changedText(verb: 'pause' | 'resume' | 'remove', automation: api.Automation): string {
  const { name, switch: target, state, reported, safe, overrideUntilMs, problem } = automation;
  const isSafe = verb !== 'resume' && overrideUntilMs === undefined;
  return lines(
    `${{ pause: 'Paused', resume: 'Resumed', remove: 'Removed' }[verb]} the automation ${name}.`,
    target !== undefined &&
      (isSafe && state !== undefined && reported !== state
        ? `Warning: ${target} has not confirmed that it is ${state} (${automation.reason}); check it.`
        : isSafe && state === safe
          ? `${target} was switched to its safe state, ${safe}, and is now left alone.`
          : `${target} is ${state ?? 'unchanged'} (${reasonText(automation)}).`),
    problem && `Problem: ${problem}.`,
    ...automation.warnings.map((warning) => `Warning: ${warning}`),
  );
}

export function listText({ automations, manual, timeZone }: api.AutomationsView): string {
  if (automations.length + manual.length === 0) return 'No automations. Add one with `lattice automation add`.';
  const rows = [
    ...automations.map((each) => ({
      ...each,
      protection: protectionText(each),
      trigger: `${each.isUnconfirmed ? '(unconfirmed) ' : ''}${each.isPaused ? '(paused) ' : ''}${triggerText(each)}`,
    })),
    ...manual.map((each) => ({ ...each, name: '-', trigger: 'by hand', protection: undefined, warnings: [] })),
  ];
  const notes = lines(
    ...rows.flatMap(({ name, problem, warnings }) => [
      problem && `Problem: ${problem}.`,
      ...warnings.map((warning) => `Warning: ${name}: ${warning}`),
    ]),
    automations.some(({ cron, between }) => cron ?? between[0]) && `Schedules are in ${timeZone}.`,
  );
  const cells = rows.map((row) => [
    row.name,
    row.switch ?? '-',
    row.state ?? '-',
    row.reported ?? '-',
    reasonText(row),
    row.protection ?? '-',
    row.trigger,
  ]);
  return `${table(['NAME', 'SWITCH', 'STATE', 'REPORTED', 'WHY', 'IF LATTICE FAILS', 'ON'], cells)}${notes && `\n\n${notes}`}`;
}

export function testText({ state, reason, inputs, commands, results }: api.AutomationTest): string {
  return lines(
    ...inputs.map((input) => `Input: ${input}`),
    `Apart from its timers, it would be ${state} (${reason}).`,
    ...commands.map((command) => `It would ${command.replace(/^(shadow|webhook)/, 'use the $1')}`),
    ...results.map(({ action, error }) => (error === undefined ? `Ran: ${action}` : `Failed: ${action}: ${error}`)),
  );
}

export function historyText(events: api.AutomationEvent[]): string {
  if (events.length === 0) return 'Nothing has been switched.';
  const rows = events.map((each) => [
    time(each.atMs),
    each.automation ?? '-',
    each.switch ?? '-',
    each.event,
    each.reason,
  ]);
  return table(['TIME', 'AUTOMATION', 'SWITCH', 'EVENT', 'WHY'], rows);
}

export function switchedText(view: api.SwitchView): string {
  const { switch: name, state, automation, problem, overrideUntilMs } = view;
  const then = automation === undefined ? 'it is switched off' : `the automation ${automation} takes over`;
  return lines(
    problem === undefined
      ? `${name} is ${state ?? view.reported ?? 'unchanged'} (${reasonText(view)}).`
      : `${problem}.`,
    overrideUntilMs !== undefined && `Then ${then}. To end this sooner: lattice device switch ${name} auto`,
  );
}
