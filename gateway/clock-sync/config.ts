import { z } from 'zod';
import { isMeshName } from '../../core/protocol/index.ts';
import { AVERAGE_NAMES, CLOCK_NODE_DEFAULTS } from './core/index.ts';
import { deviceTimeSchema } from './devices/index.ts';
import { referenceSchema } from './reference/index.ts';

const meshName = z.string().refine(isMeshName, 'must be 1 to 64 letters, digits, dots, dashes or underscores');
const port = z.int().min(0).max(65_535);
const listen = z.strictObject({
  host: z.string().min(1).default('127.0.0.1').describe('Address to bind.'),
  port: port.describe('UDP port.'),
});

/** Clock synchronisation between a site's gateways. */
export const clockConfigSchema = z.strictObject({
  roundMs: z.int().min(100).max(60_000).default(CLOCK_NODE_DEFAULTS.roundMs).describe('Interval between sync rounds.'),
  stableBackoff: z
    .int()
    .min(1)
    .max(5)
    .default(CLOCK_NODE_DEFAULTS.stableBackoff)
    .describe('Multiplies `roundMs` while all clocks are stable; the same on all gateways. `lattice serve` uses 5.'),
  probesPerRound: z.int().min(1).max(64).default(CLOCK_NODE_DEFAULTS.probesPerRound).describe('Probes per peer.'),
  average: z
    .enum(AVERAGE_NAMES)
    .default(CLOCK_NODE_DEFAULTS.average)
    .describe(
      '`cluster` averages the largest set of clocks within `gammaMs`; `median` those around the median of `trusted`, for machines that may share an error.',
    ),
  gammaMs: z.number().positive().max(60_000).default(CLOCK_NODE_DEFAULTS.gammaMs).describe('Clock outlier threshold.'),
  trusted: z.array(meshName).max(64).default([]).describe('Gateways that define the `median`. Default: all.'),
  uncertaintyMsMax: z
    .number()
    .positive()
    .default(CLOCK_NODE_DEFAULTS.uncertaintyMsMax)
    .describe('Clock uncertainty that raises an alarm.'),
  probe: listen.optional().describe('UDP listener for clock probes. Default: as `agreement.listen`.'),
  peers: z
    .array(
      z.strictObject({
        name: meshName.describe('Gateway id.'),
        host: z.string().min(1).describe('Gateway host.'),
        port: port.min(1).describe('UDP port.'),
      }),
    )
    .max(64)
    .default([])
    .describe('Probe addresses of gateways, where they differ from their RPC addresses.'),
  reference: referenceSchema.optional().describe('UTC source while leader; without one, mesh time is relative.'),
  waitAfterPowerCut: z
    .boolean()
    .default(true)
    .describe(
      'Keeps scheduled automations in their safe state while the clock may have stood still during a power cut.',
    ),
  ntp: listen.optional().describe('NTP server that serves mesh time. Default: disabled.'),
  devices: deviceTimeSchema.prefault({}).describe('Time service for devices and brokers.'),
});
export type ClockConfig = z.output<typeof clockConfigSchema>;
