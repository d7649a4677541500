import type { Readable } from 'node:stream';
import { z } from 'zod';
import { objectOf, operation } from '../gateway-client/index.ts';
import { meshName, ofDevice } from './devices.ts';

export interface InstallLine {
  device: string;
  /** The shell command to paste on the Pi. */
  line: string;
  expiresMs: number;
  isNew: boolean;
  isLoopback: boolean;
}

export interface PiLogin {
  node: string;
  site: string;
  brokers: readonly string[];
  password: string;
  ca: string | undefined;
  releaseKeys: readonly string[];
}

/** What a Pi downloads. firmware-shim implements it, and the caller that starts a gateway passes it in. */
export interface PiInstaller {
  /** Returns the supported sensors. Throws USAGE if the given ones are unknown or in conflict. */
  checkSensors(sensors: readonly string[]): string[];
  script(target: { url: string; pins: string; site: string; node: string }, sensors?: string[]): Promise<string>;
  /** A gzipped Node.js, if this machine has one for the architecture. */
  runtime(arch: string): Readable | undefined;
  /** A script that writes the Pi's own files. `bootConfig` is its present config.txt. */
  settings(login: PiLogin, bootConfig: Buffer, sensors?: string[]): string;
}

const withToken = {
  access: 'public',
  params: z.object({ login: meshName, token: z.string() }),
  responseType: 'text/plain',
} as const;

export const PI = {
  sensors: operation('GET /pi-sensors', 'List the sensors that a Pi supports.', {
    console: true,
    scope: 'open',
    query: z.object({ check: z.string().max(1_024).optional().describe('Comma-separated sensors to validate.') }),
    response: z.array(z.string()),
  }),
  line: operation(
    'POST /devices/:site/:device/install-line',
    'Create a one-time line that installs the shim on a Pi.',
    {
      ...ofDevice,
      access: 'admin',
      audit: 'device.install-line',
      isSelfAudited: true,
      body: z.strictObject({
        sensors: z.array(z.string().max(32)).max(32).optional().describe('Default: those that the Pi has enabled.'),
      }),
      response: objectOf<InstallLine>(),
    },
  ),
  script: operation('GET /pi/:login/:token', "An install line's script, or one that says why it is void.", withToken),
  runtime: operation('GET /pi/:login/:token/node', 'Download Node.js for an install line.', {
    ...withToken,
    query: z.object({ arch: z.enum(['arm64', 'x64']) }),
    responseType: 'application/gzip',
  }),
  redeem: operation('POST /pi/:login/:token', "Exchange an install line's token for a new device password.", {
    ...withToken,
    audit: 'device.install',
    isSelfAudited: true,
    body: z.object({ bootConfig: z.base64() }),
  }),
};
