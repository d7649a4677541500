import type { FastifyInstance } from 'fastify';
import { WARNING_HEADER } from '../../../core/clients/gateway-client/index.ts';
import type { NameUse } from '../../edits/index.ts';
import { isAboutDevices, parseCondition } from '../alerts/core/index.ts';

/** The request fields that mention devices, each with the pattern of the names in its text. */
const FIELDS: [field: RegExp, names: RegExp][] = [
  [/^(devices?|exclude|first|switch)$/, /^([\w.*/-]{1,129})(?::|$)/g],
  [/^(when|until|formula|values)$/, /(?<=[\p{L}\p{N}_`])@`?(\w(?:[\w.-]{0,62}\w)?)/gu],
  [/^on(Enter|Leave)$/, /^\s*(?:call|shadow)\s+([\w.-]{1,64})/g],
  [/^q$/, /\bdevice\s*!?=\s*['"]?([\w./-]{1,129})/g],
];
const NAMES_MAX = 200;
const STORED = /\/(data(?!\/report-mails)|device-metrics|metrics|rename|merge)\b/;
const TAKES_IMPORTED = /\/(label|boards|notes|meters|prices|report-mails)\b|^DELETE \/devices|\/device-selection\//;
/** Changes that have no effect on imported history. */
const IGNORES_IMPORTED = /^P.*\/(alerts|automations|metrics\/add)\b/;
const OWN = /^POST \/(devices\/:site\/:device(\/polling.*|\/install-line)?|inputs\/add)$/;
/**
 * Routes that get no warning header. Requests to the `/v1` ones name things other than registered devices, such as logins or the test
 * device of `lattice doctor`. `/name` and `/uses` return the warning in the body. Labels and rejections are fetched beside a request that
 * warns, and often, so they must not wait for the store's list of imported devices.
 */
const SILENT = /\/v1\/(admin|store|coordination)|\/(name|uses|device-labels|rejections)$/;

/** The names and patterns in a part of a request, as `DEVICE` or `SITE/DEVICE`. */
function namesIn(value: unknown, field = ''): string[] {
  if (Array.isArray(value)) return value.flatMap((each) => namesIn(each, field));
  const pattern = FIELDS.find(([each]) => each.test(field))?.[1];
  if (typeof value === 'string') return Array.from(pattern ? value.matchAll(pattern) : [], ([, name = '']) => name);
  if (!/^(|changes|item|rule)$/.test(field) || Buffer.isBuffer(value)) return [];
  const { site, device } = Object(value);
  if (typeof site === 'string' && typeof device === 'string') return namesIn(`${site}/${device}`, 'device');
  return Object.entries(Object(value)).flatMap(([key, each]) => namesIn(each, key));
}

/** Adds a warning header to the response if the request has a name or pattern that no device has. */
export function warnOfNames(
  app: FastifyInstance,
  warningOf: (names: string[], use: NameUse, imports?: 'taken' | 'ignored') => Promise<string>,
): void {
  app.addHook('preHandler', async ({ routeOptions, params, query, body, identity }, reply) => {
    const op = routeOptions.config.operation;
    // A warning may name other devices, so a user who is limited to some devices (has a `scope`) gets none.
    if (identity?.scope) return;
    if (op === undefined || op.access === 'public' || op.access === 'device' || SILENT.test(op.name)) return;
    const names = namesIn([params, op.query && query, op.body && body]).slice(0, NAMES_MAX);
    const use = OWN.test(op.name) || Object(query).isNew ? 'own' : STORED.test(op.name) ? 'stored' : 'live';
    const imports = TAKES_IMPORTED.test(op.name) ? 'taken' : IGNORES_IMPORTED.test(op.name) ? 'ignored' : undefined;
    const warning = await warningOf(names, use, imports);
    if (warning !== '') reply.header(WARNING_HEADER, warning);
  });
  // Drops the warning if the response shows that the name was valid: alerts can also be about nodes or automations.
  app.addHook('preSerialization', (request, reply, payload, done) => {
    const { when, length } = Object(reply.hasHeader(WARNING_HEADER) && request.url.startsWith('/alerts/') && payload);
    if (length > 0 || (when && !isAboutDevices(parseCondition(when)))) reply.removeHeader(WARNING_HEADER);
    done(null, payload);
  });
}
