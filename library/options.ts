import { z } from 'zod';
import { LatticeError } from '../core/base/errors/index.ts';
import { givenDefaultsSchema } from '../core/device/definition/index.ts';
import { type DeviceTls, readDeviceTls } from '../core/device/tls/index.ts';
import { urlForLogin } from '../core/net/http/plaintext.ts';
import { isTlsUrl, tlsUrl } from '../core/net/index.ts';
import { brokerUrlSchema, isMeshName, parseMeshTopic } from '../core/protocol/index.ts';
import type { ApiLogin, DeviceOptions, Login, RunOptions, SubscribeOptions } from './types.ts';

/** A schema for every key of the public type, so that an option cannot be declared and then refused. */
type Shape<Options> = Record<keyof Options, z.ZodType>;

const text = z.string().min(1);
const name = z.string().refine(isMeshName, 'must be 1 to 64 letters, digits, dots, dashes or underscores');
const callback = z.custom((value) => typeof value === 'function', 'must be a function');

const LOGIN = {
  url: text,
  urls: z.array(text),
  tlsUrls: z.array(text),
  username: text,
  password: text,
  ca: text,
  caFile: text,
  certificate: text,
  key: text,
  certFile: text,
  keyFile: text,
} satisfies Shape<Login>;

/** The other keys that `device add --json` and `user add --json` print. */
const PRINTED = [
  'host',
  'port',
  'tlsUrl',
  'expiresAt',
  'role',
  'scope',
  'device',
  'topic',
  'wsUrl',
  'apiUrl',
  'apiUrls',
];

export const DEVICE_OPTIONS = {
  ...LOGIN,
  topic: text.refine((topic) => parseMeshTopic(topic)?.kind === 'state', 'must be mesh/v1/SITE/DEVICE/state'),
  site: name,
  device: name,
  dataDir: text,
  bufferBytesMax: z.int().min(64 * 1024),
  time: z.enum(['mesh', 'system']),
  discovery: z.boolean(),
  methods: z.record(text.max(64), callback),
  settings: givenDefaultsSchema,
  onSettings: callback,
} satisfies Shape<DeviceOptions>;

const { methods, onSettings, ...SHARED_OPTIONS } = DEVICE_OPTIONS;
export const RUN_OPTIONS = {
  ...SHARED_OPTIONS,
  isSimulated: z.boolean(),
  seed: z.union([text, z.number()]),
} satisfies Shape<RunOptions>;

export const SUBSCRIBE_OPTIONS = {
  ...LOGIN,
  site: name,
  devices: z.array(name).min(1),
  session: name,
} satisfies Shape<SubscribeOptions>;

const apiUrl = z.url({ protocol: /^https?$/, error: 'must be an address such as http://192.168.1.10:8181' });
export const API_LOGIN = { ...LOGIN, apiUrl, apiUrls: z.array(apiUrl) } satisfies Shape<ApiLogin>;

export function invalid(reason: string): LatticeError {
  const remedy = 'Pass what `lattice device add` or `lattice user add` printed; docs/library.md lists the options.';
  return new LatticeError('CONFIG_INVALID', reason, { remedy });
}

/** Throws CONFIG_INVALID for an unknown or invalid option. */
export function checkKeys(options: Login, shape: Shape<Login>): void {
  const ignored = Object.fromEntries(PRINTED.map((key) => [key, z.unknown()]));
  const schema = z.strictObject({ ...ignored, ...shape }).partial();
  const faults = schema.safeParse(options).error?.issues ?? [];
  if (faults.length > 0)
    throw invalid(`${faults.map(({ path, message }) => `${path.join('.') || 'options'}: ${message}`).join('; ')}.`);
}

/** Checks the options, and returns where to connect. Throws CONFIG_INVALID or CONFIG_UNREADABLE. */
export function checkOptions(options: Login, shape: Shape<Login>): { brokers: string[]; tls: DeviceTls | undefined } {
  checkKeys(options, shape);
  const { url = '', urls = [], tlsUrls = [], ca, certificate: cert, key } = options;
  const given = [...url.split(/\s+/).filter(Boolean), ...urls, ...tlsUrls];
  if (given.length === 0) throw invalid('url: is required, such as mqtt://192.168.1.10:1883.');
  const [fault] = z.array(brokerUrlSchema).safeParse(given).error?.issues ?? [];
  if (fault !== undefined) throw invalid(`url: ${fault.message}.`);

  const tls = readDeviceTls(options, { ca, cert, key });
  if (tls.cert === undefined && !(options.username && options.password))
    throw invalid('A username and a password are required, or a client certificate.');
  // A site's listeners accept TLS on their plaintext ports, so a client that has the CA never sends its password in the clear.
  const isSecure = tls.ca !== undefined || tls.cert !== undefined || tlsUrls.length > 0;
  const brokers = [...new Set(isSecure ? given.map(tlsUrl) : given.map((each) => urlForLogin(each, options)))];
  return { brokers, tls: brokers.some(isTlsUrl) ? tls : undefined };
}
