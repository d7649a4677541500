import { z } from 'zod';
import { DAY_MS } from '../base/time/units.ts';
import { operation } from '../clients/gateway-client/index.ts';
import { deviceLabelSchema } from '../protocol/index.ts';
import { meshName } from './devices.ts';

const secret = z.string().min(16).max(128);
const change = { access: 'admin', console: true, isSelfAudited: true } as const;

const waitingPiSchema = z.object({
  id: z.string().describe('Of the request. The Pi shows it in its status.'),
  device: z.string().describe('`pi-SERIAL`: the name in its login and topics.'),
  fleet: z.string(),
  address: z.string(),
  sinceMs: z.number(),
  location: z.string().optional().describe("The fleet's default."),
  replaces: z.string().optional().describe('The device that has this login now, and would lose it.'),
  isContested: z.boolean().describe('Another waiting Pi claims the same serial number.'),
});
export type WaitingPi = z.infer<typeof waitingPiSchema>;

export const ENROLMENT = {
  token: operation('POST /enrolment-tokens', 'Create the enrolment token of a fleet image.', {
    access: 'admin',
    audit: 'enrolment.token',
    isSelfAudited: true,
    body: z.strictObject({
      fleet: meshName,
      devicesMax: z.int().min(1).max(1_000),
      ttlMs: z
        .int()
        .min(1_000)
        .max(365 * DAY_MS, 'must be at most 365 days'),
      location: deviceLabelSchema.shape.location,
    }),
    response: z.object({ id: z.string(), token: z.string(), expiresMs: z.number() }),
  }),
  ask: operation('POST /enrol', "Ask for a Pi's password. Repeat the request until an operator has approved it.", {
    access: 'public',
    audit: 'enrolment.request',
    isSelfAudited: true,
    isIdempotent: true,
    body: z.object({ token: secret, secret, serial: z.string().regex(/^[0-9a-z]{1,32}$/) }),
    response: z.object({ id: z.string(), password: z.string().optional() }),
  }),
  list: operation('GET /enrolments', 'List the Pis that wait for approval.', {
    access: 'admin',
    console: true,
    response: z.array(waitingPiSchema),
  }),
  approve: operation('POST /enrolments/:id/approve', 'Give a waiting Pi its login, name, label and location.', {
    ...change,
    audit: 'enrolment.approve',
    timeoutMs: 80_000,
    body: deviceLabelSchema.extend({
      name: meshName.optional(),
      replace: z.boolean().default(false).describe('Revoke the login of the device with this serial number.'),
    }),
    response: z.object({ id: z.string(), device: z.string(), ownName: z.string(), isReplaced: z.boolean() }),
  }),
  reject: operation('POST /enrolments/:id/reject', 'Reject a waiting Pi.', {
    ...change,
    audit: 'enrolment.reject',
    response: z.object({ id: z.string(), device: z.string() }),
  }),
};
