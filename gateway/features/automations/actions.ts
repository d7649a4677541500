import { z } from 'zod';
import type { SiteKeyRing } from '../../../core/auth/index.ts';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { LatticeError, type Part } from '../../../core/base/errors/index.ts';
import { isMeshName, parseShadowRequest } from '../../../core/protocol/index.ts';
import { decryptDestinations, describeDestinations, encryptDestinations } from '../notifications/index.ts';
import type { Action } from './core/rule.ts';

/** The broker's and the site's own topics, Home Assistant's discovery, and the management of a Zigbee network. */
const CONTROL_TOPIC = /^(\$|(lattice|mesh|homeassistant)(\/|$))|\/bridge\/(request|config)(\/|$)/;
const FORMS = 'publish TOPIC PAYLOAD, call DEVICE METHOD [JSON], shadow DEVICE JSON or webhook URL';
const WORDS = /^(\S+)\s+(?:"([^"]+)"|(\S+))\s*(.*)$/s;
const HIDDEN = '(hidden)';

export function refuse(problem: string | Part[]): never {
  throw new LatticeError('AUTOMATION_INVALID', problem);
}

export function checkTopic(topic: string): void {
  if (/[+#\p{Cc}]/u.test(topic) || !topic.isWellFormed()) refuse(`${JSON.stringify(topic)} is not a valid topic.`);
  if (CONTROL_TOPIC.test(topic)) refuse(`${topic} is a control topic, on which automations do not publish.`);
}

/** Throws AUTOMATION_INVALID or SHADOW_INVALID. */
export function parseAction(text: string, keys: SiteKeyRing): Action {
  const [, kind, quoted, subject = quoted ?? '', rest = ''] = WORDS.exec(text.trim()) ?? [];
  const objectIn = (json: string): Record<string, unknown> =>
    tryParseJson(json, z.record(z.string(), z.unknown())) ??
    refuse(`Expected a JSON object after "${kind} ${subject}".`);
  if (rest.endsWith(HIDDEN)) refuse(`Write out what ${HIDDEN} stands for, or list the automation as an operator.`);
  if (kind === 'publish') {
    checkTopic(subject);
    return { kind, topic: subject, payload: rest };
  }
  if (kind === 'webhook') {
    if (rest !== '' || !/^https?:$/.test(URL.parse(subject)?.protocol ?? ''))
      refuse('A webhook needs one HTTP or HTTPS URL.');
    const destinations = [{ channel: 'webhook', url: subject } as const];
    return {
      kind,
      label: describeDestinations(destinations)[0]?.label ?? '',
      secret: encryptDestinations(destinations, keys),
    };
  }
  if ((kind !== 'call' && kind !== 'shadow') || !isMeshName(subject) || rest === '')
    return refuse(`An action is ${FORMS}.`);
  if (kind === 'shadow') {
    parseShadowRequest({ state: { desired: objectIn(rest) } });
    return { kind, device: subject, settings: objectIn(rest) };
  }
  const [, method = '', params] = /^([\w.-]{1,64})(?:\s+(.*))?$/s.exec(rest) ?? refuse(`An action is ${FORMS}.`);
  return { kind, device: subject, method, params: objectIn(params ?? '{}') };
}

/** Like `actionText`, but with a webhook's URL. */
export function writtenAction(action: Action, keys: SiteKeyRing): string {
  const [destination] = action.kind === 'webhook' ? decryptDestinations(action.secret, keys) : [];
  return destination?.channel === 'webhook' ? `webhook ${destination.url}` : actionText(action);
}

/**
 * For the audit log, and for users other than operators: payloads, arguments and settings may hold secrets. The revision is left out too,
 * since it is a digest of them, against which a guess could be tested.
 */
export function withoutPayloads<View extends Record<'onEnter' | 'onLeave', string[]>>(view: View): View {
  const hide = (text: string): string =>
    text.replace(/^(publish (?:"[^"]+"|\S+)|call \S+ \S+|shadow \S+) .+$/s, `$1 ${HIDDEN}`);
  return { ...view, onEnter: view.onEnter.map(hide), onLeave: view.onLeave.map(hide), revision: undefined };
}

/** For operators. It leaves out a webhook's URL. */
export function actionText(action: Action): string {
  switch (action.kind) {
    case 'publish':
      return `publish ${/\s/.test(action.topic) ? `"${action.topic}"` : action.topic} ${action.payload}`;
    case 'call':
      return `call ${action.device} ${action.method} ${JSON.stringify(action.params)}`;
    case 'shadow':
      return `shadow ${action.device} ${JSON.stringify(action.settings)}`;
    case 'webhook':
      return `webhook ${action.label}`;
  }
}
