import type { Operation } from '../clients/gateway-client/index.ts';
import { IMPORT, POLLING } from './adding.ts';
import { ADMIN } from './admin.ts';
import { ALERTS } from './alerts.ts';
import { AUTOMATIONS } from './automations.ts';
import { BACKUPS } from './backups.ts';
import { BOARDS } from './boards.ts';
import { CLIENTS } from './clients.ts';
import { CONSUMERS } from './consumers.ts';
import { COORDINATION } from './coordination.ts';
import { DELIVERY } from './delivery.ts';
import { FLEET, SHADOWS } from './desired-state.ts';
import { DEVICE_BATCHES } from './device-batches.ts';
import { DEVICE_VIEW } from './device-view.ts';
import { DEVICES } from './devices.ts';
import { EDITS } from './edits.ts';
import { METERS } from './energy.ts';
import { ENROLMENT } from './enrolment.ts';
import { EXPORT } from './export.ts';
import { GATEWAY } from './gateway.ts';
import { HUB } from './hub.ts';
import { HUB_HISTORY } from './hub-history.ts';
import { INPUTS } from './inputs.ts';
import { METRIC_SETTINGS } from './metrics.ts';
import { NODES } from './nodes.ts';
import { NOTES } from './notes.ts';
import { PI } from './pi.ts';
import { PRICES } from './prices.ts';
import { PROFILES } from './profiles.ts';
import { READINGS_BACK } from './readings-back.ts';
import { RECOVERY } from './recovery.ts';
import { REPORTS } from './reports.ts';
import { SECRETS } from './secrets.ts';
import { SETTINGS } from './settings.ts';
import { SITE } from './site.ts';
import { SITE_FILE } from './site-file.ts';
import { SITES } from './sites.ts';
import { SSO } from './sso.ts';
import { STATE } from './state.ts';
import { TOKENS } from './tokens.ts';
import { TOTALS } from './totals.ts';
import { ARTIFACTS, DEPLOYMENTS, ROLLOUTS } from './updates.ts';
import { USERS } from './users.ts';
import { USES } from './uses.ts';

// Every area, for the console and the library. Commands import only their own area's file, so that they do not build every schema.
export const AREAS = {
  ADMIN,
  COORDINATION,
  GATEWAY,
  DEVICES,
  DEVICE_VIEW,
  TOTALS,
  DEVICE_BATCHES,
  PI,
  ENROLMENT,
  POLLING,
  IMPORT,
  INPUTS,
  METRIC_SETTINGS,
  PROFILES,
  SHADOWS,
  FLEET,
  DELIVERY,
  EXPORT,
  CONSUMERS,
  REPORTS,
  ALERTS,
  AUTOMATIONS,
  BOARDS,
  NOTES,
  USERS,
  TOKENS,
  USES,
  CLIENTS,
  ARTIFACTS,
  ROLLOUTS,
  DEPLOYMENTS,
  SECRETS,
  BACKUPS,
  RECOVERY,
  NODES,
  READINGS_BACK,
  EDITS,
  SETTINGS,
  PRICES,
  METERS,
  SITE,
  SITE_FILE,
  SITES,
  SSO,
  STATE,
  HUB,
  HUB_HISTORY,
};
export const OPERATIONS: readonly Operation[] = Object.values(AREAS).flatMap((area) => Object.values(area));

/** Whether the console may forward a request. Gateways check again, so a compromised console gains nothing. */
export function isForConsole(method: string, path: string): boolean {
  const given = path.replace(/\/$/, '').split('/');
  const matches = (segments: string[]): boolean =>
    segments.length === given.length &&
    segments.every((each, at) => (each[0] === ':' ? given[at] : each === given[at]));
  return OPERATIONS.some((op) => op.console && op.method === method && matches(op.path.split('/')));
}
