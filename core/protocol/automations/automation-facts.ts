import { z } from 'zod';

/*
 * What an automation reports, as data. Code decides from these facts, and `wording/automation-text.ts` turns them into sentences. The
 * API has those sentences in `reason`, `problem` and `warnings`.
 */

const onOff = z.enum(['on', 'off']);
/** For an input that has never reported, `device` is the rule's patterns, separated by commas. */
const input = z.object({ device: z.string(), metric: z.string() });
const reading = input.extend({ value: z.union([z.number(), z.boolean(), z.string(), z.null()]) });
/** `more` counts the items that a list omits. Only history entries have `readings`. */
const inputs = { inputs: z.array(input), more: z.number() };
const readings = { readings: z.array(reading).optional(), more: z.number().optional() };
const ofRule = { automation: z.string(), label: z.string().optional() };
const ofSwitch = { device: z.string(), output: z.string() };
/** Why no automation can follow its condition. */
const obstacle = z.enum(['shutdown', 'diskFailed', 'noBroker', 'noGateway']);

const fact = <Kind extends string, Shape extends z.ZodRawShape>(kind: Kind, shape: Shape) =>
  z.object({ kind: z.literal(kind), ...shape });

/** Why an output is on or off. */
const reasons = z.discriminatedUnion('kind', [
  z.object({
    kind: z.enum([
      'notStarted',
      'onSchedule',
      'offSchedule',
      'maxRun',
      'noTime',
      'paused',
      'removed',
      'overrideEnded',
      'inBand',
      'test',
      'hiddenInput',
      'hiddenReason',
    ]),
  }),
  fact('condition', { state: z.enum(['holds', 'pending', 'clear']), ...readings }),
  z.object({ kind: z.enum(['minOn', 'minOff']), ...readings }),
  fact('manual', { by: z.string() }),
  fact('awaitsSwitch', { device: z.string() }),
  fact('noInput', inputs),
  fact('loop', { changes: z.number() }),
  fact('suspended', { obstacle }),
]);

/** A problem, a warning, or the end of a problem. */
const faults = z.discriminatedUnion('kind', [
  z.object({ kind: z.enum(['recovered', 'commandUnsent', 'savedCopy', 'noActor', 'hiddenFault']) }),
  fact('notObeying', { ...ofSwitch, state: onOff, reported: z.enum(['on', 'off', 'offline', 'nothing']) }),
  fact('commandUnconfirmed', ofSwitch),
  fact('notRunning', { ...ofRule, obstacle }),
  fact('scheduleUnknown', ofRule),
  fact('staleInput', { ...ofRule, ...inputs }),
  fact('stopped', ofRule),
  fact('lockedOut', { ...ofRule, maxRunMs: z.number() }),
  fact('unconfirmed', ofRule),
  fact('noTimer', { ...ofRule, device: z.string() }),
  fact('actionFailed', { action: z.string(), error: z.string() }),
  /** With `isWaiting`, it runs when its device is back. */
  fact('actionMissed', { ...ofRule, action: z.string(), error: z.string(), isWaiting: z.boolean() }),
  fact('unregistered', { broker: z.string(), error: z.string() }),
  /** `error` is absent if the write has not returned. */
  fact('unsaved', { error: z.string().optional() }),
  z.object({ kind: z.enum(['timerUncertain', 'switchReplaced', 'switchOffline']), device: z.string() }),
  fact('lateReadings', { device: z.string(), ageMs: z.number() }),
  fact('inputsDropped', { devicesMax: z.number() }),
  fact('peerOffline', { gateway: z.string() }),
]);

/** A text that another module has worded, or whose facts were not kept. */
const note = fact('note', { text: z.string() });

export const reasonSchema = z.discriminatedUnion('kind', [...reasons.options, note]);
const faultSchema = z.discriminatedUnion('kind', [...faults.options, note]);
export const faultsSchema = z.array(faultSchema);
export const automationFactSchema = z.discriminatedUnion('kind', [reasons, faultSchema]);

/** The reference documents these as open objects, since releases may add kinds. */
export const FACT_SCHEMAS: readonly z.ZodType[] = [reasons, reasonSchema, faultSchema];

export type AutomationReason = z.infer<typeof reasonSchema>;
export type AutomationFault = z.infer<typeof faultSchema>;
export type AutomationFact = AutomationReason | AutomationFault;
export type AutomationInput = z.infer<typeof input>;
export type AutomationReading = z.infer<typeof reading>;
export type Obstacle = z.infer<typeof obstacle>;
