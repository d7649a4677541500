import { existsSync, realpathSync } from 'node:fs';
import { dirname, isAbsolute, join } from 'node:path';
import { z } from 'zod';
import { loadConfig } from '../core/base/config/index.ts';
import { LatticeError } from '../core/base/errors/index.ts';
import { printWarning } from '../core/inputs/data-files/index.ts';
import { brokerUrlSchema, isMeshName, isTimeZone } from '../core/protocol/index.ts';
import { deviceIds, fleetSchema, metricsOf, nameSchema } from './fleet-shape.ts';
import { networkSchema } from './network/index.ts';
import { budgetsSchema } from './summary/index.ts';
import { updatesSchema } from './updates/index.ts';

const phaseSchema = z.strictObject({
  name: z.string().min(1).max(40).describe('Phase name in the summary.'),
  durationS: z.number().positive().describe('Length of the phase.'),
  network: networkSchema.optional().describe('Network impairment during the phase. Default: none.'),
});

/** Runs a refinement if its own fields are valid, so that all errors are reported at once. */
const whenSound = (...parts: string[]): z.core.$ZodSuperRefineParams => ({
  when: ({ issues }) =>
    !issues.some(({ code, path = [] }) =>
      path.length === 0 ? code === 'invalid_type' : parts.includes(String(path[0])),
    ),
});

export const scenarioSchema = z
  .strictObject({
    seed: z
      .union([z.string().min(1), z.number()])
      .optional()
      .describe('Seed for reproducible values. Default: random, and printed.'),
    site: nameSchema.default('home').describe('Site name, as used in topics.'),
    brokers: z.array(brokerUrlSchema).min(1).default(['mqtt://127.0.0.1:1883']).describe('Broker URLs.'),
    username: z.string().optional().describe('Operator account shared by all devices.'),
    password: z.string().optional().describe('Password of that account.'),
    siteKey: z.string().min(1).optional().describe('Site secret to derive a login per device, instead of `username`.'),
    dialectLogin: z
      .strictObject({ username: z.string().describe('Account name.'), password: z.string().describe('Its password.') })
      .optional()
      .describe("Account for fleets with another `dialect`, used with `siteKey`. Default: the mesh's operator."),
    time: z.enum(['system', 'mesh']).default('system').describe('Timestamp source: device clock or mesh time.'),
    shadows: z.boolean().default(false).describe('Devices follow the `intervalMs` of their shadows.'),
    updates: updatesSchema.optional().describe('Simulated OTA updates. Needs `shadows`.'),
    commands: z.boolean().default(false).describe('Devices respond to `lattice device call`.'),
    startHour: z
      .number()
      .min(0)
      .max(24)
      .optional()
      .describe('Simulated hour of the day at the start. Default: the time in `timeZone`.'),
    timeZone: z
      .string()
      .refine(isTimeZone, 'unknown time zone')
      .optional()
      .describe("IANA time zone of daily cycles. Default: the site's, else this machine's; UTC in a dry run."),
    rampUpMs: z
      .int()
      .min(0)
      .optional()
      .describe('Time over which devices start. Default: 5 ms per device, at most 20 s.'),
    connectConcurrencyMax: z.int().min(1).default(400).describe('Concurrent connection attempts.'),
    queueReadingsMax: z
      .int()
      .min(10)
      .optional()
      .describe(
        'Unacknowledged readings per device; the oldest unsent is dropped and reported as a gap. Default: 200,000 / devices, within 100 to 5,000.',
      ),
    windowMax: z.int().min(1).max(1_000).default(20).describe('Readings in flight per device without a PUBACK.'),
    phases: z.array(phaseSchema).max(100).default([]).describe('Consecutive phases; the run ends with the last.'),
    budgets: budgetsSchema.default({}).describe('Thresholds above which the exit code is 1.'),
    stop: z
      .strictObject({
        afterS: z.number().positive().optional().describe('Stop after this time.'),
        afterReadings: z.int().min(1).optional().describe('Stop after this many readings in total.'),
      })
      .default({})
      .describe('Stop conditions. Default: run until interrupted or the phases end.'),
    fleets: z.array(fleetSchema).min(1).describe('Groups of devices to run.'),
  })
  .superRefine(
    ({ shadows, updates }, context) => {
      if (updates === undefined || shadows) return;
      context.addIssue({ code: 'custom', path: ['updates'], message: 'updates require `shadows: true`' });
    },
    whenSound('shadows', 'updates'),
  )
  .superRefine(
    ({ fleets, shadows, commands, time }, context) => {
      const index = fleets.findIndex(({ sleeps }) => sleeps);
      if (index < 0) return;
      const needsConnection = { 'shadows: true': shadows, 'commands: true': commands, 'time: mesh': time === 'mesh' };
      for (const [setting, isSet] of Object.entries(needsConnection)) {
        const message = `\`${setting}\` needs devices that stay connected; run this fleet in a scenario without it`;
        if (isSet) context.addIssue({ code: 'custom', path: ['fleets', index, 'sleeps'], message });
      }
    },
    whenSound('fleets', 'shadows', 'commands', 'time'),
  )
  .superRefine(
    ({ username, password }, context) => {
      if ((username === undefined) === (password === undefined)) return;
      context.addIssue({ code: 'custom', path: ['password'], message: 'username and password must be set together' });
    },
    whenSound('username', 'password'),
  )
  .superRefine(
    ({ brokers, phases }, context) => {
      phases.forEach(({ network }, index) => {
        if (network === undefined) return;
        const path = ['phases', index, 'network'];
        if (network.broker !== undefined && network.broker >= brokers.length) {
          context.addIssue({
            code: 'custom',
            path: [...path, 'broker'],
            message: `index out of range for ${brokers.length} brokers`,
          });
        }
        if (!brokers.every((broker) => broker.startsWith('mqtt'))) {
          context.addIssue({
            code: 'custom',
            path,
            message: 'network impairment requires mqtt:// or mqtts:// brokers',
          });
        }
      });
    },
    whenSound('brokers', 'phases'),
  )
  .superRefine(({ fleets }, context) => {
    const fault = (path: (string | number)[], message: string): void =>
      context.addIssue({ code: 'custom', path: ['fleets', ...path], message });
    const owners = new Map<string, number>();
    fleets.forEach((fleet, index) => {
      const metrics = metricsOf(fleet);
      fleet.faults.forEach((its, at) => {
        if (!('metric' in its) || metrics === undefined || metrics.includes(its.metric)) return;
        fault([index, 'faults', at, 'metric'], `unknown metric; this fleet has ${metrics.join(', ')}`);
      });
      for (const id of deviceIds(fleet)) {
        const owner = owners.get(id);
        if (owner === undefined) owners.set(id, index);
        if (isMeshName(id) && owner === undefined) continue;
        const isTooLong = owner === undefined;
        const message = isTooLong
          ? `the generated name "${id}" is too long`
          : `the generated name "${id}" is also used by fleets.${owner}`;
        fault([index, 'prefix'], message);
        return;
      }
    });
  }, whenSound('fleets'));
export type Scenario = z.infer<typeof scenarioSchema>;
export type ScenarioInput = z.input<typeof scenarioSchema>;

/** The run's duration in seconds; infinite without a time limit or phases. */
export function endS({ stop, phases }: Pick<Scenario, 'stop' | 'phases'>): number {
  const phasesS = phases.reduce((sum, { durationS }) => sum + durationS, 0);
  return Math.min(stop.afterS ?? Number.POSITIVE_INFINITY, phasesS === 0 ? Number.POSITIVE_INFINITY : phasesS);
}

/** Throws CONFIG_UNREADABLE, or SCENARIO_INVALID listing every error with its path. */
export function loadScenario(file: string): Scenario {
  const scenario = loadConfig(file, scenarioSchema, 'SCENARIO_INVALID');
  for (const fleet of scenario.fleets) if ('file' in fleet) fleet.file = pathIn(file, fleet.file);
  return scenario;
}

/** Throws SCENARIO_INVALID listing every error with its path. */
export function parseScenario(input: unknown): Scenario {
  const result = scenarioSchema.safeParse(input);
  if (result.success) return result.data;
  const faults = result.error.issues.map(
    (issue) => `  ${issue.path.map(String).join('.') || '(top)'}: ${issue.message}`,
  );
  throw new LatticeError('SCENARIO_INVALID', `The scenario is invalid:\n${faults.join('\n')}\n`);
}

/**
 * Resolves a path that a scenario names, relative to the scenario's folder. A file in the working directory takes precedence, as
 * for a path on the command line.
 */
function pathIn(scenarioFile: string, path: string): string {
  if (isAbsolute(path) || path === '-') return path;
  const beside = join(dirname(scenarioFile), path);
  if (!existsSync(beside)) return path;
  if (!existsSync(path)) return beside;
  if (realpathSync(beside) !== realpathSync(path))
    printWarning(`${scenarioFile}: using ${path} from the working directory, not ${beside}.`);
  return path;
}
