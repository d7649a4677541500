import { z } from 'zod';

const file = z.string().min(1).optional();

/** The `tls` section of settings.yaml. */
const settings = {
  certFile: file.describe('PEM file of your own certificate and its chain; reloaded when it changes.'),
  keyFile: file.describe('PEM file of its private key.'),
  caFile: file.describe("PEM file of a CA to trust besides the system's and the site's."),
  required: z.boolean().default(false).describe('Refuse unencrypted MQTT, WebSocket and HTTP connections.'),
};
const isPaired = ({ certFile, keyFile }: { certFile?: unknown; keyFile?: unknown }): boolean =>
  (certFile === undefined) === (keyFile === undefined);
const UNPAIRED = 'certFile and keyFile must be set together';

export const tlsSettingsSchema = z.strictObject(settings).refine(isPaired, UNPAIRED);
export type TlsSettings = z.output<typeof tlsSettingsSchema>;

export const tlsSchema = z
  .strictObject({
    ...settings,
    siteDir: file.describe("Folder of the site's CA and server certificate; `lattice up` and `lattice serve` set it."),
    toBrokers: z
      .enum(['never', 'remote', 'always'])
      .optional()
      .describe(
        'Use TLS to brokers whose address has no mqtts:// or wss://; `remote` exempts loopback. Default: `always` with `required`, else `never`.',
      ),
  })
  .refine(isPaired, UNPAIRED)
  .refine(({ required, certFile, siteDir }) => !required || certFile || siteDir, 'required needs certFile and keyFile')
  .optional()
  .describe('TLS. With a certificate, each MQTT, WebSocket and HTTP port also accepts TLS.');
export type TlsConfig = NonNullable<z.output<typeof tlsSchema>>;
