import { z } from 'zod';
import { DAY_MS } from '../../base/time/units.ts';
import { deviceLabelSchema, whereQuerySchema, whereSchema } from '../devices/device-labels.ts';
import { recordSchema } from '../records.ts';
import { serviceOf, WEBHOOK_FORMATS } from '../webhooks/index.ts';
import { ALERT_SEVERITIES, WEEKDAYS } from './alert-selection.ts';
import { certificatesSchema, contactAddressSchema } from './contact-services.ts';
import { heartbeatSchema } from './heartbeat.ts';

export const ALERT_RULES_MAX = 2_000;
export const ALERT_HISTORY_MAX = 1_000;
/** Notifications are published to `lattice/alerts/{site}/{rule}`, outside the topics of devices. */
export const ALERT_TOPIC_PREFIX = 'lattice/alerts/';

/** One example of each kind of condition, for help texts and forms. */
export const ALERT_CONDITIONS = [
  { when: 'any temperature < 2', meaning: 'a quantity or a metric crosses a threshold (>, >=, <, <=, ==, !=)' },
  { when: 'silent', meaning: 'a device sends no readings' },
  { when: 'anomaly', meaning: "the anomaly detector flags a metric ('anomaly co2' for one metric)" },
  { when: 'node down', meaning: 'a broker or gateway stops reporting' },
  { when: 'disk filling', meaning: "a node's disk is over 90% full ('disk > 80%' for another limit)" },
  { when: 'readings dropped', meaning: 'a broker or gateway drops readings' },
  { when: 'store unreachable', meaning: 'a gateway cannot write to its store' },
  { when: 'battery low', meaning: "a battery's percentage, flag, level or voltage is low" },
  { when: 'automation fault', meaning: 'an automation is locked out, has a stale input or is not obeyed' },
  { when: 'site silent', meaning: 'a site stops reporting to this hub' },
  { when: 'site alert', meaning: "a site of this hub has an alert of at least the rule's severity" },
] as const;

export const alertNameSchema = z
  .string()
  .regex(/^[A-Za-z0-9][\w.-]{0,63}$/, 'must be 1 to 64 letters, digits, dots, dashes or underscores');

/** A device name, or a node's for the mesh conditions, in which `*` stands for any characters. */
const patternSchema = z.string().regex(/^[\w.*-]{1,64}$/, 'must be a device name, in which * matches any characters');

const locationSchema = deviceLabelSchema.shape.location.unwrap().min(1);

const urlSchema = (protocol: RegExp, example: string): z.ZodURL =>
  z.url({ protocol, hostname: /./, error: `must be a URL such as ${example}` }).max(2_000);

/** An additional destination for an alert rule's notifications, which are always published to MQTT too. */
const alertDestinationSchema = z
  .discriminatedUnion('channel', [
    z
      .strictObject({
        channel: z.literal('webhook'),
        url: urlSchema(/^https?$/, 'https://example.com/hook'),
        /** Default: by the URL's host, otherwise `json`. */
        format: z.enum(WEBHOOK_FORMATS).optional(),
      })
      .superRefine((webhook, context) => {
        if (!URL.canParse(webhook.url)) return;
        const { title, example, urlFault } = serviceOf(webhook);
        const fault = urlFault?.(new URL(webhook.url));
        if (fault)
          context.addIssue({ code: 'custom', path: ['url'], message: `for ${title} ${fault}, as in ${example}` });
      }),
    z.strictObject({
      channel: z.literal('email'),
      to: z.array(z.email().max(254)).min(1).max(10),
      smtp: urlSchema(/^smtps?$/, 'smtps://user:password@mail.example.com'),
      /** Default: the login if it is an address, otherwise the first recipient. */
      from: z.email().max(254).optional(),
      /** The CA to trust, or the server's own certificate. */
      ca: certificatesSchema.optional(),
    }),
  ])
  .meta({ id: 'AlertDestination' });
export type AlertDestination = z.infer<typeof alertDestinationSchema>;

export const alertContactRequestSchema = z.strictObject({
  name: alertNameSchema,
  destination: alertDestinationSchema.optional(),
  address: contactAddressSchema.optional().describe('In place of `destination`.'),
  isMine: z.boolean().optional().describe("The contact is the caller's own."),
  user: z
    .string()
    .min(1)
    .max(256)
    .optional()
    .describe("The contact is this user's own, and gets only what they may see."),
  replace: z.boolean().default(false),
});
export type AlertContactRequest = z.input<typeof alertContactRequestSchema>;

/** A contact without its secrets, with the rules that notify it. */
export const alertContactSchema = recordSchema(
  'Contact',
  {
    name: z.string(),
    label: z.string(),
    service: z.enum(['ntfy', 'email', 'pushover']).optional(),
    staff: z.string().optional().describe('The user whose scope limits the contact.'),
  },
  {
    rules: z.array(z.string()),
    isMine: z.boolean().optional(),
    isDefault: z
      .boolean()
      .optional()
      .describe("The site's contact, which gets the alarms of rules without recipients."),
    hasLeft: z.boolean().optional().describe('That user was removed, so the contact gets nothing.'),
    removedUser: z.string().optional().describe('The removed operator whose own contact this was.'),
  },
);
export type AlertContact = z.infer<typeof alertContactSchema>;

const waitMsSchema = z
  .int()
  .min(10_000, 'must be at least 10 s')
  .max(30 * DAY_MS, 'must be at most 30 days');
/** How long an acknowledgement lasts. 0 means until the alert recovers. */
const ackForMsSchema = z
  .int()
  .min(0)
  .max(30 * DAY_MS, 'must be at most 30 days')
  .optional();
const policy = {
  /** The name that people see. Empty or absent: `name`. */
  label: deviceLabelSchema.shape.label,
  /** Default: `warning` for `battery low` and `site alert`, otherwise `critical`. */
  severity: z.enum(ALERT_SEVERITIES).optional(),
  contacts: z
    .array(alertNameSchema)
    .max(8)
    .optional()
    .describe('A rule without any recipient notifies the site\'s contact, unless this is `["nobody"]`.'),
  /** Also notifies the own contact of each user whose scope covers the device. */
  notifiesScopes: z.boolean().optional(),
  repeatMs: z
    .int()
    .max(30 * DAY_MS, 'must be at most 30 days')
    .refine((ms) => ms === 0 || ms >= 10_000, 'must be at least 10 s')
    .optional()
    .describe('The time between reminders, or 0 for none. Default: 4 hours for a critical rule.'),
  /** How long an acknowledgement lasts. Default: 4 hours. */
  ackForMs: ackForMsSchema,
  /** Each step notifies its `contact` once an alert has been unacknowledged for `afterMs`. */
  escalations: z
    .array(z.object({ afterMs: waitMsSchema, contact: alertNameSchema }))
    .max(8)
    .optional(),
};

export const shownLimitsSchema = z
  .object({ when: z.string(), until: z.string(), hysteresis: z.string() })
  .partial()
  .optional()
  .describe('With US units: the limits in those units. The other fields have the stored units.');

export const alertRuleRequestSchema = z.strictObject({
  name: alertNameSchema,
  /** See ALERT_CONDITIONS. */
  when: z.string().max(300),
  /** The condition that ends an alert, in place of a hysteresis. */
  until: z.string().max(300).optional(),
  /**
   * How long the condition must hold. Default: 5 min for `silent` (or a named device's longer silence limit), 10 min for `site silent`, 30 s for `node down` and `store unreachable`,
   * 10 s for `automation fault`, otherwise 0.
   */
  forMs: z
    .int()
    .min(0)
    .max(30 * DAY_MS, 'must be at most 30 days')
    .optional(),
  device: patternSchema.optional(),
  /** More patterns. Default, without `device` too: all devices. */
  devices: z.array(patternSchema).max(50).optional(),
  exclude: z.array(patternSchema).max(50).optional(),
  /** Only devices in one of these locations, ignoring case. */
  locations: z.array(locationSchema).max(20).optional(),
  where: whereSchema.optional(),
  /** How far back past the threshold the value must go to recover. The default depends on the metric. */
  hysteresis: z.number().min(0).optional(),
  ...policy,
  destinations: z.array(alertDestinationSchema).max(8).default([]),
  replace: z.boolean().default(false),
});
export type AlertRuleRequest = z.input<typeof alertRuleRequestSchema>;

/** Absent settings are kept, and `destinations` are added to the rule's. */
export const alertRuleChangeSchema = alertRuleRequestSchema
  .omit({ name: true, device: true, replace: true })
  .partial({ when: true })
  .extend({
    /** Null restores the default, as it does for `until`, `hysteresis` and `repeatMs`. */
    forMs: alertRuleRequestSchema.shape.forMs.nullable(),
    until: alertRuleRequestSchema.shape.until.nullable(),
    hysteresis: z.number().min(0).nullable().optional(),
    repeatMs: policy.repeatMs.nullable(),
    /** By label. */
    removeDestinations: z.array(z.string()).max(8).default([]),
  });
export type AlertRuleChange = z.input<typeof alertRuleChangeSchema>;

export const alertAckRequestSchema = z.strictObject({
  /** Default: every firing alert of the rule. */
  device: patternSchema.optional(),
  metric: z.string().max(256).optional(),
  /** Acknowledges only the alert that fired at this time, so that a late request cannot acknowledge a later firing. */
  firedAtMs: z.number().optional(),
  comment: z.string().max(200).optional(),
  /** Default: the rule's `ackForMs`. */
  forMs: ackForMsSchema,
});
export type AlertAckRequest = z.input<typeof alertAckRequestSchema>;

/**
 * An alert's acknowledgement. To limit the size of a rule's state, at most 200 of its alerts keep `by` and `comment`. For further alerts,
 * those fields are only in the alert history.
 */
const alertAckSchema = z.object({
  atMs: z.number(),
  untilMs: z.number().optional(),
  by: z.string().optional(),
  comment: z.string().optional(),
});
export type AlertAck = z.infer<typeof alertAckSchema>;

const windowSchema = z
  .string()
  .overwrite((text) => text.replace(/\b\d:/g, '0$&'))
  .regex(/^((?:[01]\d|2[0-3]):[0-5]\d)-(?!\1)(?:(?:[01]\d|2[0-3]):[0-5]\d|24:00)$/, 'must be like 06:00-06:30');
const daysSchema = z.array(z.enum(WEEKDAYS)).min(1).max(7).optional();

export const alertSilenceRequestSchema = z.strictObject({
  forMs: z
    .int()
    .min(1_000, 'must be at least 1 s')
    .max(366 * DAY_MS, 'must be at most a year')
    .optional(),
  untilMs: z.int().optional().describe('The end, in place of `forMs`.'),
  /** Makes a recurring silence, in place of `forMs`: a daily window in the site's time zone, on `days` (default: all). */
  between: windowSchema.optional(),
  days: daysSchema,
  /** Default: every device of the rule. */
  device: patternSchema.optional(),
  location: locationSchema
    .optional()
    .describe('Only the devices that are in this location at the time, ignoring case.'),
  where: whereSchema.optional(),
  reason: z.string().max(200).optional(),
});
export type AlertSilenceRequest = z.input<typeof alertSilenceRequestSchema>;

/** A request to end silences: with `between`, the recurring silences of that window, and otherwise the one-time silences. */
export const alertUnsilenceSchema = z.object({
  between: windowSchema.optional(),
  device: patternSchema.optional(),
  location: locationSchema.optional(),
  where: whereQuerySchema,
});
export type AlertUnsilence = z.output<typeof alertUnsilenceSchema>;

const alertSilenceSchema = z.object({
  device: z.string().describe('A pattern.'),
  location: z.string().optional(),
  where: z.array(z.string()).optional(),
  sinceMs: z.number(),
  untilMs: z.number(),
  by: z.string(),
  reason: z.string().optional(),
});
export type AlertSilence = z.infer<typeof alertSilenceSchema>;

const recurringSilenceSchema = alertSilenceSchema
  .omit({ sinceMs: true, untilMs: true })
  .extend({ between: z.string(), days: daysSchema, by: z.string().meta({ readOnly: true }) });
export type RecurringSilence = z.infer<typeof recurringSilenceSchema>;

/** A rule without its secrets. */
export const alertRuleSchema = recordSchema(
  'AlertRule',
  {
    name: z.string(),
    when: z.string(),
    until: z.string().optional(),
    forMs: z.number(),
    devices: z.array(z.string()),
    exclude: z.array(z.string()),
    locations: z.array(z.string()),
    where: z.array(z.string()).optional(),
    /** 0 if the comparisons have different defaults. */
    hysteresis: z.number(),
    hasDefaultHysteresis: z.boolean().optional(),
    /** `label` has no secret: a webhook's format and host, or the recipients of an e-mail. */
    destinations: z.array(z.object({ channel: z.enum(['webhook', 'email']), label: z.string() })),
    recurringSilences: z.array(recurringSilenceSchema).optional(),
    ...policy,
    ackForMs: z.number(),
  },
  {
    /** The rule's one pattern, or else its lists as one text. */
    device: z.string(),
    shown: shownLimitsSchema,
    silences: z.array(alertSilenceSchema),
    /** The site's time zone, if the rule has recurring silences. */
    timeZone: z.string().optional(),
    siteContact: z.string().optional().describe("The site's contact, if it gets the alarms for want of a recipient."),
    createdBy: z.string(),
    createdAtMs: z.number(),
    /** Why the rule cannot fire at present, such as a metric that no device reports. */
    warnings: z.array(z.string()),
    /** No device has sent a live reading that the rule reads. */
    isUnmatched: z.boolean().optional(),
    /** The gateway has no quorum, so its copy of the rule may be outdated. */
    isUnconfirmed: z.boolean().optional(),
  },
);
export type AlertRule = z.infer<typeof alertRuleSchema>;

const aboutMetric = {
  ruleLabel: z.string().optional(),
  /** A plain-language summary of the alert. Present only if the request has the query parameter `units`, which selects its unit system. */
  text: z.string().optional(),
  /** The field that the alert is about, if it is about one. */
  metric: z.string().optional(),
  /** The alert is about missing data: of one field, of a whole device, or (if `device` is `site`) of all the rule's devices. */
  isMissing: z.boolean().optional(),
  /** The alert keeps firing and recovering, which is not notified until it settles. */
  isFlapping: z.boolean().optional(),
};

export const activeAlertSchema = z
  .object({
    ...aboutMetric,
    rule: z.string(),
    /** A device or a node. */
    device: z.string(),
    /** `device` names a site of this hub. */
    isSite: z.boolean().optional(),
    state: z.enum(['pending', 'firing']),
    /** When the condition began to hold. */
    sinceMs: z.number(),
    firedAtMs: z.number().optional(),
    /** The value that triggered the alert. */
    value: z.number().optional(),
    currentValue: z.number().optional(),
    ownWhen: z.string().optional().describe("The condition with this device's attributes filled in, if it reads any."),
    isSilenced: z.boolean(),
    severity: policy.severity,
    ack: alertAckSchema.optional(),
    /** The device's label. */
    label: z.string().optional(),
  })
  .meta({ id: 'ActiveAlert' });
export type ActiveAlert = z.infer<typeof activeAlertSchema>;

const alertCountSchema = activeAlertSchema
  .pick({ rule: true, state: true, severity: true, isSilenced: true, isMissing: true, isFlapping: true })
  .extend({ isAcknowledged: z.boolean(), count: z.int() });
export type AlertCount = z.infer<typeof alertCountSchema>;

/** One transition in the history. */
export const alertEventSchema = z.object({
  rule: z.string(),
  /** A device or node name, or `site` for an event about several. */
  device: z.string(),
  state: z.enum(['firing', 'resolved']),
  atMs: z.number(),
  value: z.number().optional(),
  ...aboutMetric,
  isEvent: z.boolean().optional().describe('An event has occurred. No `resolved` follows.'),
  /** How many devices the event is about. */
  count: z.number(),
  /** One line of plain text. */
  summary: z.string(),
  /** If `ack` or `escalatedTo` is set, the event is the acknowledgement or escalation of an earlier firing. */
  ack: alertAckSchema.optional(),
  escalatedTo: z.array(z.string()).optional(),
  /** A silence suppressed its notification. */
  isSilenced: z.boolean(),
});
export type AlertEvent = z.infer<typeof alertEventSchema>;

/** The payload on MQTT and of a JSON webhook. */
export const alertNotificationSchema = alertEventSchema.omit({ isSilenced: true, ruleLabel: true, text: true }).extend({
  /** The idempotency key: the same in every attempt, from any gateway. */
  id: z.string(),
  site: z.string(),
  state: z.enum(['firing', 'resolved', 'test']),
  when: z.string(),
  /** When the condition began to hold. */
  sinceMs: z.number(),
  /** The device's label and location, and the symbol of the unit of `value`. */
  label: z.string().optional(),
  location: z.string().optional(),
  unit: z.string().optional(),
  /** Reported after it ended: it lasted from `sinceMs` to `atMs`, and `value` is the peak. */
  isPast: z.boolean().optional(),
  severity: policy.severity,
  /** Counts the reminders of an unacknowledged alert, from 1. */
  reminder: z.number().optional(),
  /** In a reminder or a delayed notification: the latest value. `value` is the one that fired the alert. */
  currentValue: z.number().optional(),
  /**
   * The alert is `resolved` although it did not recover: the device was removed, marked as out of use, or is no longer covered by the rule,
   * or the rule was removed or no longer notifies this recipient.
   */
  isUnwatched: z.boolean().optional(),
  /** The name of a rule that a staff user has silenced. Set only in the notification that reports this to the site's default contact. */
  silencedRule: z.string().optional(),
  hasAckExpired: z.boolean().optional(),
  /** The alert's page in the console, at the site's public URL or else its local address. */
  url: z.string().optional(),
  /** The first 20 affected devices. */
  devices: z.array(z.string()),
});
export type AlertNotification = z.infer<typeof alertNotificationSchema>;

/** Site-wide delivery counters. Each notification counts once for each destination. */
const alertDeliveriesSchema = z.object({
  queued: z.number(),
  delivered: z.number(),
  /** Attempts that failed and were scheduled again. */
  retried: z.number(),
  /** Permanently rejected by the destination, or expired. */
  failed: z.number(),
  /** Dropped because the queue was full. */
  dropped: z.number(),
  lastError: z.object({ rule: z.string(), destination: z.string(), reason: z.string(), atMs: z.number() }).optional(),
});
export type AlertDeliveries = z.infer<typeof alertDeliveriesSchema>;

/** Part of a gateway's status. */
export const alertsStatusSchema = z.object({
  rules: z.number(),
  pending: z.number(),
  firing: z.number(),
  deliveries: alertDeliveriesSchema,
  /**
   * Counts the alert events waiting to be written to the time-series store for monthly reports, and those dropped because that queue was
   * full. Absent while the writes keep up.
   */
  archive: z.object({ queued: z.number(), dropped: z.number() }).optional(),
  /** For this gateway: state changes waiting for a quorum, and those discarded at a limit since startup. */
  unsent: z.number(),
  discarded: z.number(),
  heartbeat: heartbeatSchema.optional(),
  /** Why this gateway notifies on its own. */
  alone: z.string().optional(),
});
export type AlertsStatus = z.infer<typeof alertsStatusSchema>;

export const alertsViewSchema = z.object({
  rules: z.array(alertRuleSchema),
  /** Firing ones first, then the newest. */
  active: z.array(activeAlertSchema),
  /** With `limit`: the number of active alerts of each kind, including those that are not listed. */
  counts: z.array(alertCountSchema).optional(),
  contacts: z.array(alertContactSchema).optional(),
  /** The devices that a user has marked as out of use ("put away"), so that no rule reports their silence. */
  away: z.array(z.string()).optional(),
  deliveries: alertDeliveriesSchema,
});
export type AlertsView = z.infer<typeof alertsViewSchema>;

export const alertTestResultSchema = z
  .object({
    results: z.array(z.object({ destination: z.string(), ok: z.boolean(), reason: z.string().optional() })),
  })
  .meta({ id: 'TestResult' });
export type AlertTestResult = z.infer<typeof alertTestResultSchema>;
