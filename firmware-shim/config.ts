import { hostname } from 'node:os';
import { z } from 'zod';
import { encryptionKeyFileSchema } from '../core/base/encryption/index.ts';
import { artifactNameSchema, hashSchema } from '../core/device/artifacts/index.ts';
import { timeServerSchema } from '../core/device/clock-sync/mesh-clock/index.ts';
import { checkInputs, inputsShape } from '../core/device/setup/inputs-config.ts';
import { BACKFILL_ORDERS } from '../core/device/uplink/index.ts';
import { isTlsUrl } from '../core/net/index.ts';
import { brokerUrlSchema, isMeshName, isMetricName, isNumericMetric } from '../core/protocol/index.ts';
import { gpioInputLineSchema, gpioLineSchema } from './gpio/index.ts';
import { DRIVER_NAMES, type DriverName } from './sensors.ts';

const MIB = 1024 * 1024;

const name = z.string().refine(isMeshName, 'a name must be 1 to 64 letters, digits, dots, dashes or underscores');

const switchName = z
  .string()
  .refine(
    (text) => isMetricName(text) && !isNumericMetric(text),
    'must be letters, digits or underscores, and not a metric that has a unit',
  );

const driversSchema = z.strictObject(
  Object.fromEntries(
    DRIVER_NAMES.map((driver) => [driver, z.boolean().default(true).describe(`Enable the ${driver} driver.`)]),
  ) as Record<DriverName, z.ZodDefault<z.ZodBoolean>>,
);

export const shimConfigSchema = z
  .strictObject({
    device: name.default(() => meshNameOf(hostname())).describe('Device name in topics. Default: the host name.'),
    site: name.default('home').describe('Site name, as used in topics.'),
    brokers: z.array(brokerUrlSchema).min(1).default(['mqtt://127.0.0.1:1883']).describe('Broker URLs.'),
    discovery: z.boolean().default(true).describe('If no broker responds, search by mDNS for the site of `caFile`.'),
    username: z.string().optional().describe('MQTT username.'),
    password: z.string().optional().describe('MQTT password.'),
    siteKey: z.string().min(1).optional().describe('Site secret to derive the login from, instead of a password.'),
    enrolment: z
      .strictObject({
        token: z.string().min(1).describe('Enrolment token, which `lattice flash --fleet` creates.'),
        gateways: z.array(z.string().startsWith('https://')).min(1).describe('Gateway URLs.'),
      })
      .optional()
      .describe('Without a login: ask the site for one, and use `pi-SERIAL` in place of `device`.'),
    caFile: z
      .string()
      .optional()
      .describe("PEM file of the CA that signed the brokers' certificates. Default: the public CAs."),
    certFile: z
      .string()
      .min(1)
      .optional()
      .describe('PEM file of a client certificate, which logs in without a password.'),
    keyFile: z.string().min(1).optional().describe("PEM file of the client certificate's private key."),
    dataDir: z.string().min(1).describe('Directory for buffered readings and state.'),
    encryptionKeyFile: encryptionKeyFileSchema,
    intervalMs: z.int().min(100).max(86_400_000).default(5_000).describe('Sensor sampling interval.'),
    sysfsRoot: z.string().default('/').describe('Directory that contains sys/ and proc/.'),
    socketPath: z.string().min(1).optional().describe('Unix socket for readings from local programs.'),
    socketGroup: z.boolean().default(false).describe("Let the shim user's group write to the socket."),
    buffer: z
      .strictObject({
        bytesMax: z
          .int()
          .min(64 * 1024)
          .default(64 * MIB)
          .describe('Disk limit. The oldest readings are dropped and reported in a gap record.'),
        wear: z
          .enum(['normal', 'low'])
          .default('normal')
          .describe(
            '`low` spares SD cards: sensor readings are written only while offline, in batches, so a power cut may lose five minutes. Socket input is always durable.',
          ),
        backfill: z.enum(BACKFILL_ORDERS).default('oldest-first').describe('Send order after an outage.'),
      })
      .prefault({})
      .describe('Disk buffer for unacknowledged readings.'),
    drivers: driversSchema.prefault({}).describe('Sensor drivers to enable.'),
    gpio: z
      .strictObject({
        inputs: z.record(switchName, gpioInputLineSchema).default({}).describe('Input lines, by metric name.'),
        outputs: z.record(name, gpioLineSchema).default({}).describe('Lines that operators may set, by name.'),
      })
      .prefault({})
      .describe('GPIO lines, each a line number or an object.'),
    ...inputsShape,
    rebootCommand: z.array(z.string().min(1)).min(1).optional().describe('Command that enables remote reboot.'),
    time: z
      .strictObject({
        mode: z
          .enum(['mqtt', 'udp', 'system'])
          .default('mqtt')
          .describe(
            'Mesh time through the brokers (`mqtt`), more precisely from `servers` (`udp`), or none (`system`).',
          ),
        servers: z.array(timeServerSchema).max(16).default([]).describe('Gateway host:port list for `udp`.'),
        waitMsMax: z
          .int()
          .min(0)
          .max(3_600_000)
          .default(10_000)
          .describe('How long readings wait for clock sync, once connected, before they are published anyway.'),
      })
      .prefault({})
      .describe('Clock synchronization.'),
    updates: z
      .strictObject({
        program: artifactNameSchema.default('shim').describe('Artifact name of the releases.'),
        keys: z.array(hashSchema).max(16).default([]).describe("Trusted public signing keys besides the site's."),
        stayMs: z
          .int()
          .min(100)
          .max(86_400_000)
          .default(30_000)
          .describe('How long a new release must stay connected, with readings acknowledged, to be confirmed.'),
        withinMs: z.int().min(1_000).max(86_400_000).default(600_000).describe('Roll back if unconfirmed by then.'),
      })
      .optional()
      .describe('OTA updates to the release in the device shadow. Default: disabled.'),
    windowMax: z.int().min(1).max(1_000).default(64).describe('Readings in flight without a PUBACK.'),
    area: z.string().max(128).optional().describe('Location of the device, for display.'),
  })
  .superRefine((config, context) => {
    checkInputs(config, context);
    if (config.password !== undefined && config.username === undefined) {
      context.addIssue({ code: 'custom', path: ['username'], message: 'a password requires a username' });
    }
    if (config.username !== undefined && config.password === undefined && config.siteKey === undefined) {
      context.addIssue({ code: 'custom', path: ['password'], message: 'a username requires a password' });
    }
    if ((config.certFile === undefined) !== (config.keyFile === undefined)) {
      context.addIssue({ code: 'custom', path: ['keyFile'], message: 'certFile and keyFile must be set together' });
    }
    if (config.certFile !== undefined && !config.brokers.every(isTlsUrl)) {
      context.addIssue({ code: 'custom', path: ['brokers'], message: 'a client certificate needs mqtts:// or wss://' });
    }
    if (config.certFile !== undefined && config.updates && (config.password ?? config.siteKey) === undefined) {
      const message = 'OTA downloads need the username and password, also with a client certificate';
      context.addIssue({ code: 'custom', path: ['password'], message });
    }
    if (config.username !== undefined && config.siteKey !== undefined) {
      const message = 'omit username: with the site key, the device logs in under its own name';
      context.addIssue({ code: 'custom', path: ['username'], message });
    }
    if (config.password !== undefined && config.siteKey !== undefined) {
      context.addIssue({ code: 'custom', path: ['siteKey'], message: 'give a password or the site key, not both' });
    }
    if (config.updates?.keys.length === 0 && config.siteKey === undefined) {
      const message = 'a signing key is required without the site key; `lattice artifact key` prints it';
      context.addIssue({ code: 'custom', path: ['updates', 'keys'], message });
    }
    if (config.time.mode === 'udp' && config.time.servers.length === 0) {
      context.addIssue({ code: 'custom', path: ['time', 'servers'], message: 'time over UDP needs a server' });
    }
    if (config.time.mode === 'udp' && config.siteKey === undefined && config.password === undefined) {
      context.addIssue({
        code: 'custom',
        path: ['siteKey'],
        message: 'time over UDP needs the site key or a password',
      });
    }
    if (config.time.mode !== 'udp' && config.time.servers.length > 0) {
      context.addIssue({ code: 'custom', path: ['time', 'servers'], message: 'servers require mode udp' });
    }
  });
export type ShimConfig = z.infer<typeof shimConfigSchema>;

function meshNameOf(host: string): string {
  const text = host.replace(/[^A-Za-z0-9._-]/g, '-').slice(0, 64);
  return isMeshName(text) ? text : 'shim';
}
