import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import * as rules from '../protocol/alerts/alert-rules.ts';
import { contactAddressSchema, servicesChangeSchema, servicesViewSchema } from '../protocol/alerts/contact-services.ts';
import { heartbeatRequestSchema, heartbeatSchema } from '../protocol/alerts/heartbeat.ts';
import { revisionQuery } from '../protocol/records.ts';
import { UNIT_SYSTEMS } from '../protocol/units/index.ts';
import { ruleLimits } from './limits.ts';
import { pageQuery } from './totals.ts';

const change = { console: true, isSelfAudited: true, response: rules.alertRuleSchema } as const;
const emptyResponse = z.strictObject({}).meta({ id: 'Empty' });
const ofRule = { ...change, params: z.object({ name: rules.alertNameSchema }) };
const answer = { ...ofRule, staff: true, scope: 'filter' } as const;
const forStaff = { console: true, access: 'operator', staff: true, scope: 'open' } as const;
const filtered = { console: true, scope: 'filter' } as const;
const units = z.enum(UNIT_SYSTEMS).optional().describe('Adds `text`, for people, in these units.');
const silences = z.array(rules.alertSilenceRequestSchema).max(100).optional().describe("Replaces the rule's list.");
const heartbeat = z.object({ heartbeat: heartbeatSchema.optional() });

const metricAlerts = z.object({
  thresholds: z.array(
    z.object({ rule: z.string(), label: z.string().optional(), operator: z.string(), value: z.number() }),
  ),
  firings: z.array(z.object({ rule: z.string(), fromMs: z.number(), toMs: z.number().optional() })),
});
export type MetricAlerts = z.output<typeof metricAlerts>;

const ackResult = z.object({ when: z.string(), devices: z.array(z.string()) });
export type AckResult = z.output<typeof ackResult>;

const previewRequest = rules.alertRuleRequestSchema.pick({
  when: true,
  until: true,
  forMs: true,
  hysteresis: true,
  devices: true,
  exclude: true,
  locations: true,
  where: true,
  severity: true,
  repeatMs: true,
});
export type AlertPreviewRequest = z.output<typeof previewRequest>;

export const PREVIEW_DAYS = 30;

const previewAlarm = z.object({
  device: z.string(),
  metric: z.string().optional(),
  value: z.number().optional(),
  atMs: z.number(),
  untilMs: z.number().optional().describe('Absent for an event, and while it is firing.'),
  isEvent: z.boolean().optional(),
  isFlapping: z.boolean().optional().describe('Its recoveries and firings were held back for a while.'),
});

const preview = z.object({
  fromMs: z.number(),
  toMs: z.number(),
  sensors: z.int().describe('The devices that the rule reads.'),
  firings: z.number(),
  alarms: z.array(previewAlarm).describe('The last 1,000 firings, oldest first.'),
  messages: z.int().describe('The alarms and all-clears that one person would have got, after grouping.'),
  reminders: z.int().describe('The further messages, if nobody had acknowledged an alarm.'),
  isFiring: z.boolean(),
  lastFiredMs: z.number().optional(),
  days: z.number().describe('How many of the days have readings.'),
});
export type AlertPreview = z.output<typeof preview>;

export const ALERTS = {
  view: operation('GET /alerts', 'Alert rules, pending and firing alerts, and delivery counters.', {
    ...filtered,
    query: z.object({
      units,
      limit: pageQuery.shape.limit
        .unwrap()
        .optional()
        .describe('Lists only the most urgent alerts, and adds `counts`.'),
      warnings: z
        .stringbool()
        .optional()
        .describe("`false` skips the rules' warnings, which take a look at every device."),
    }),
    response: rules.alertsViewSchema,
  }),
  active: operation('GET /alerts/active', 'One page of the pending and firing alerts, most urgent first.', {
    ...filtered,
    query: pageQuery.extend({
      units,
      rule: z.string().optional(),
      devices: z.string().optional().describe('Names, separated by commas.'),
    }),
    response: z.object({ total: z.int(), active: z.array(rules.activeAlertSchema) }),
  }),
  rules: operation('GET /alerts/rules', 'List alert rules.', {
    ...filtered,
    response: z.array(rules.alertRuleSchema),
  }),
  add: operation('POST /alerts/rules', 'Add or replace an alert rule.', {
    ...change,
    query: revisionQuery,
    audit: 'alert.add',
    body: rules.alertRuleRequestSchema.extend({ ...ruleLimits, silences, recurringSilences: silences }),
  }),
  preview: operation('POST /alerts/preview', 'When a rule would have fired in the last 30 days. It changes nothing.', {
    timeoutMs: 180_000,
    console: true,
    body: previewRequest.extend(ruleLimits),
    response: preview,
  }),
  edit: operation('POST /alerts/rules/:name', "Change some of an alert rule's settings.", {
    ...ofRule,
    query: revisionQuery,
    audit: 'alert.edit',
    body: rules.alertRuleChangeSchema.extend({ ...ruleLimits, hysteresis: ruleLimits.hysteresis.nullable() }),
  }),
  remove: operation('DELETE /alerts/rules/:name', 'Remove an alert rule.', {
    ...ofRule,
    query: revisionQuery,
    audit: 'alert.remove',
    response: emptyResponse,
  }),
  silence: operation('POST /alerts/rules/:name/silence', "Pause a rule's notifications.", {
    ...answer,
    audit: 'alert.silence',
    body: rules.alertSilenceRequestSchema,
  }),
  unsilence: operation('DELETE /alerts/rules/:name/silence', "End a rule's silences.", {
    ...answer,
    audit: 'alert.unsilence',
    query: rules.alertUnsilenceSchema,
  }),
  ack: operation('POST /alerts/rules/:name/ack', "Acknowledge a rule's firing alerts.", {
    ...answer,
    audit: 'alert.ack',
    body: rules.alertAckRequestSchema,
    response: ackResult,
  }),
  away: operation(
    'POST /devices/:site/:device/away',
    'Put a device away, so that no rule reports its silence, or bring it back.',
    {
      ...change,
      audit: 'device.away',
      body: z.strictObject({ isAway: z.boolean() }),
      response: z.object({ device: z.string(), isAway: z.boolean() }),
    },
  ),
  addContact: operation('POST /alerts/contacts', 'Add or replace a contact.', {
    ...change,
    query: revisionQuery,
    audit: 'alert.contact.add',
    body: rules.alertContactRequestSchema,
    response: rules.alertContactSchema,
  }),
  setOwnContact: operation('POST /alerts/own-contact', "Set the caller's contact, at one of the site's services.", {
    ...change,
    ...forStaff,
    audit: 'alert.contact.add',
    body: z.strictObject({ address: contactAddressSchema }),
    response: rules.alertContactSchema,
  }),
  testContact: operation('POST /alerts/contact-test', 'Send a test to a contact, an address or a destination.', {
    ...change,
    ...forStaff,
    audit: 'alert.contact.test',
    timeoutMs: 45_000,
    body: rules.alertContactRequestSchema.pick({ name: true, address: true, destination: true }).partial(),
    response: rules.alertTestResultSchema,
  }),
  services: operation('GET /alerts/services', "The site's services for contacts, without their secrets.", {
    ...forStaff,
    response: servicesViewSchema,
  }),
  setServices: operation('POST /alerts/services', "Change the site's services, for all contacts that use them.", {
    ...change,
    query: revisionQuery,
    audit: 'alert.contact.services',
    body: servicesChangeSchema,
    response: servicesViewSchema,
  }),
  removeContact: operation('DELETE /alerts/contacts/:name', 'Remove a contact that no rule names.', {
    ...ofRule,
    query: revisionQuery,
    audit: 'alert.contact.remove',
    response: emptyResponse,
  }),
  test: operation('POST /alerts/rules/:name/test', 'Send a test notification.', {
    ...ofRule,
    audit: 'alert.test',
    timeoutMs: 45_000,
    response: rules.alertTestResultSchema,
  }),
  heartbeat: operation('GET /alerts/heartbeat', 'The heartbeat and its calls.', {
    console: true,
    scope: 'refuse',
    response: heartbeat,
  }),
  setHeartbeat: operation('POST /alerts/heartbeat', 'Set the heartbeat URL.', {
    ...change,
    query: revisionQuery,
    audit: 'alert.heartbeat.set',
    body: heartbeatRequestSchema,
    response: heartbeat,
  }),
  removeHeartbeat: operation('DELETE /alerts/heartbeat', 'Remove the heartbeat URL.', {
    ...change,
    query: revisionQuery,
    audit: 'alert.heartbeat.remove',
    response: emptyResponse,
  }),
  testHeartbeat: operation('POST /alerts/heartbeat/test', 'Call the heartbeat URL once.', {
    ...change,
    audit: 'alert.heartbeat.test',
    response: rules.alertTestResultSchema,
  }),
  ofMetric: operation(
    'GET /alerts/metric',
    "The rules' limits for a device's metric, in its unit, and their firings.",
    {
      ...filtered,
      query: z.strictObject({ device: z.string().max(64), metric: z.string().max(256) }),
      response: metricAlerts,
    },
  ),
  history: operation(
    'GET /alerts/history',
    'Recent firings, acknowledgements, escalations and recoveries, newest first.',
    {
      ...filtered,
      query: z.strictObject({
        rule: z.string().optional(),
        device: z.string().max(64).optional(),
        units,
        limit: z.coerce.number().int().min(1).max(rules.ALERT_HISTORY_MAX).default(100),
        offset: pageQuery.shape.offset,
      }),
      response: z.array(rules.alertEventSchema),
    },
  ),
};
