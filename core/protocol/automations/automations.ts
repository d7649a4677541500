import { z } from 'zod';
import { DAY_MS } from '../../base/time/units.ts';
import { alertNameSchema, shownLimitsSchema } from '../alerts/alert-rules.ts';
import { recordSchema } from '../records.ts';
import { automationFactSchema, faultsSchema, reasonSchema } from './automation-facts.ts';
import { RUNS_MAX, SAFE_DEFAULT } from './automation-runs.ts';

export const AUTOMATIONS_MAX = 100;
/** The stale time of a sensor whose silence limit is not known. */
export const STALE_MS_DEFAULT = 900_000;

const span = (minMs: number, days: number): z.ZodInt =>
  z
    .int()
    .min(minMs, `must be at least ${minMs / 1_000} s`)
    .max(days * DAY_MS, `must be at most ${days * 24} h`);
const onOff = z.enum(['on', 'off']);
const deviceTimerMs = z
  .int()
  .refine((ms) => ms === 0 || ms >= 10_000, 'must be at least 10 s, or off')
  .max(3_600_000, 'must be at most 1 h')
  .optional()
  .describe(
    "Keeps the switch's own timer armed, so that it goes off this long after Lattice fails. 0 turns that off. Default: 5 minutes, if the timer is certain to work and the safe state is off.",
  );
const pattern = z.string().regex(/^[\w.*-]{1,64}$/, 'must be a device name, in which * matches any characters');
const patterns = z.array(pattern).max(20).default([]);
const actions = z.array(z.string().max(2_000)).max(4).default([]);

export const automationRequestSchema = z.strictObject({
  name: alertNameSchema,
  label: z
    .string()
    .regex(/^\P{Cc}{1,100}$/u, 'must be one line of 1 to 100 characters')
    .optional(),
  when: z.string().max(300).optional(),
  until: z.string().max(300).optional().describe('Once `when` has held, the automation stays on until this does.'),
  devices: patterns,
  exclude: patterns,
  locations: z.array(z.string().min(1).max(100)).max(20).default([]),
  forMs: span(0, 30).default(0),
  hysteresis: z.number().min(0).optional(),
  between: z.array(z.string().max(20)).max(8).default([]).describe('Daily windows such as `22:00-06:00`.'),
  cron: z.string().max(100).optional(),
  durationMs: span(1_000, 1).optional().describe('How long each run of `cron` lasts.'),
  moreRuns: z
    .array(z.strictObject({ cron: z.string().max(100), durationMs: span(1_000, 1) }))
    .max(RUNS_MAX - 1, `an automation has at most ${RUNS_MAX} times`)
    .optional()
    .describe('Further times beside `cron`. Runs that overlap become one.'),
  switch: z.string().max(200).optional().describe('DEVICE or DEVICE:OUTPUT.'),
  minOnMs: span(0, 1).default(0),
  minOffMs: span(0, 1).default(0),
  maxRunMs: span(1_000, 30).optional(),
  staleMs: span(1_000, 30)
    .optional()
    .describe("Default: each sensor's silence limit, up to 4 h, or 15 min if that is unknown."),
  staleMsByInput: z
    .record(z.string().max(200), span(1_000, 30))
    .optional()
    .describe('Replaces `staleMs` for inputs such as `power@solar`.'),
  deviceTimerMs,
  safe: onOff.default(SAFE_DEFAULT),
  onEnter: actions,
  onLeave: actions,
  isPaused: z.boolean().optional().describe('Default: as it was. Only `resume` ends a pause.'),
  replace: z.boolean().default(false),
  revision: z
    .string()
    .max(64)
    .optional()
    .describe('Edits the automation, if still at this revision. Its actions stay.'),
  requireSensors: z.boolean().optional().describe('Refuses a sensor or metric that has never reported.'),
});
export type AutomationRequest = z.input<typeof automationRequestSchema>;

const switchStateSchema = z.object({
  /** The commanded state; absent before the first command. */
  state: onOff.optional(),
  sinceMs: z.number().optional(),
  reason: z.string(),
  reasonFact: reasonSchema,
  reported: onOff.optional(),
  /** Why the automation needs attention, such as a switch that does not obey. */
  problem: z.string().optional(),
  problemFacts: faultsSchema.optional(),
  overrideUntilMs: z.number().optional(),
});

/** An automation's settings without their secrets, and its state. */
export const automationSchema = recordSchema(
  'Automation',
  {
    ...automationRequestSchema.omit({ replace: true, revision: true, requireSensors: true }).shape,
    /**
     * Unlike in a request, this list has no length limit. While a location is being renamed, the list has both the old and the new name,
     * which could exceed a request's limit.
     */
    locations: z.array(z.string()).default([]),
    isPaused: z.boolean(),
    /** With `hasDefaultStale`, the longest of its sensors' at present. */
    staleMs: z.number(),
    hasDefaultStale: z.boolean().optional(),
  },
  {
    ...switchStateSchema.shape,
    createdBy: z.string(),
    shown: shownLimitsSchema,
    isWaiting: z.boolean().optional().describe('It does not run yet, since the device of its switch has not reported.'),
    /** The gateway could not check its saved copy of the rule against the KV store. */
    isUnconfirmed: z.boolean().optional(),
    /** The switch goes off at most this long after Lattice fails, by `deviceTimerMs` or its default. Absent without a timer. */
    offAfterMs: z.number().optional(),
    /** Whether the automation may set `deviceTimerMs`: its switch must have a built-in auto-off timer, and `safe` must be `off`. */
    canUseDeviceTimer: z.boolean().optional(),
    /** The switch's auto-off timer is not known to work, so the switch may stay on if Lattice fails, even with `deviceTimerMs` set. */
    isTimerUncertain: z.boolean().optional(),
    warnings: z.array(z.string()),
    warningFacts: faultsSchema,
  },
);
export type Automation = z.infer<typeof automationSchema>;

export const switchViewSchema = switchStateSchema
  .extend({
    switch: z.string(),
    automation: z.string().optional(),
    automationLabel: z.string().optional(),
    /** Set only if the automation is paused: the state that the switch takes when a timed manual override ends. */
    pausedState: z.enum(['on', 'off']).optional(),
    /** In a device's list of outputs: set if this one has a reliable auto-off timer, provided that its firmware is what `needs` names. */
    timer: z.object({ needs: z.string().optional() }).optional(),
  })
  .meta({ id: 'Switch' });
export type SwitchView = z.infer<typeof switchViewSchema>;

export const automationsViewSchema = z.object({
  timeZone: z.string(),
  /** The gateway that acts; absent while none does. */
  actor: z.string().optional(),
  automations: z.array(automationSchema),
  /** Switches that are being driven without an automation. */
  manual: z.array(switchViewSchema),
});
export type AutomationsView = z.infer<typeof automationsViewSchema>;

export const automationEventSchema = z.object({
  atMs: z.number(),
  automation: z.string().optional(),
  switch: z.string().optional(),
  event: z.enum(['on', 'off', 'fault', 'recovered']),
  reason: z.string(),
  reasonFact: automationFactSchema,
});
export type AutomationEvent = z.infer<typeof automationEventSchema>;

export const automationTestSchema = z.object({
  /** What the inputs and the schedule ask for, before the timers. */
  state: onOff,
  reason: z.string(),
  inputs: z.array(z.string()),
  commands: z.array(z.string()),
  results: z.array(z.object({ action: z.string(), error: z.string().optional() })),
});
export type AutomationTest = z.infer<typeof automationTestSchema>;

export const automationPreviewSchema = z.object({
  fromMs: z.number(),
  toMs: z.number(),
  runs: z.array(z.tuple([z.number(), z.number()])).describe('When it would have gone on and off.'),
  unknownMs: z.number().describe('The time without a fresh reading.'),
});
export type AutomationPreview = z.infer<typeof automationPreviewSchema>;

export const switchRequestSchema = z.strictObject({
  state: z.enum(['on', 'off', 'auto']).describe('`auto` ends an override.'),
  output: z.string().max(128).optional(),
  forMs: span(1_000, 30)
    .optional()
    .describe(
      "Default: 1 h if an automation drives the switch, otherwise no limit. An `on` ends at the automation's `maxRunMs`.",
    ),
  deviceTimerMs,
});
export type SwitchRequest = z.infer<typeof switchRequestSchema>;
