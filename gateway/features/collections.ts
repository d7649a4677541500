import { LABELS } from '../admin/index.ts';
import type { Declaration } from '../collections/index.ts';
import { SITE_SETTINGS } from '../settings/index.ts';
import { ALERT_RULES, AWAY, HEARTBEAT } from './alerts/collection.ts';
import { AUTOMATION_RULES } from './automations/collection.ts';
import { BOARD_RECORDS } from './boards/boards.ts';
import { CONSUMER_RECORDS } from './consumers/position.ts';
import { METER_LIST } from './energy/collection.ts';
import { FLEET_TOKENS, PI_REQUESTS } from './enrolment/collection.ts';
import { MEMBERS } from './hub/collection.ts';
import { CONFIRMED_UNITS } from './metrics/confirmations.ts';
import { NOTE_RECORDS } from './notes/notes.ts';
import { CONTACT_SERVICES, CONTACTS } from './notifications/index.ts';
import { INSTALL_TOKENS } from './pi/tokens.ts';
import { PRICE_LIST } from './prices/prices.ts';
import { PROFILE_RECORDS } from './profiles/collection.ts';
import { MAIL_LIST } from './reports/mails.ts';
import { SECRET_RECORDS } from './secrets/collection.ts';
import { SIGN_ON } from './sso/collection.ts';
import { DEPLOYMENT_RECORDS } from './updates/collection.ts';
import { SESSIONS } from './users/console-sessions.ts';
import { INVITATIONS } from './users/invitations.ts';
import { RECOVERY_CODES } from './users/recovery-codes.ts';

/** The collections of all user-defined records. When a device is renamed, they are updated in this order. */
export const COLLECTIONS: readonly Declaration[] = [
  LABELS,
  PROFILE_RECORDS,
  AUTOMATION_RULES,
  AWAY,
  ALERT_RULES,
  CONTACTS,
  CONTACT_SERVICES,
  HEARTBEAT,
  SITE_SETTINGS,
  BOARD_RECORDS,
  NOTE_RECORDS,
  PRICE_LIST,
  METER_LIST,
  CONFIRMED_UNITS,
  MAIL_LIST,
  CONSUMER_RECORDS,
  SIGN_ON,
  SESSIONS,
  INVITATIONS,
  INSTALL_TOKENS,
  FLEET_TOKENS,
  PI_REQUESTS,
  RECOVERY_CODES,
  MEMBERS,
  DEPLOYMENT_RECORDS,
  SECRET_RECORDS,
];
