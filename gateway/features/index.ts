import type { Feature } from '../wiring/index.ts';
import { addresses } from './addresses/feature.ts';
import { alerts } from './alerts/feature.ts';
import { auditNotices } from './audit-notices/feature.ts';
import { automations } from './automations/feature.ts';
import { boards } from './boards/feature.ts';
import { bridgedNames } from './bridged-names/feature.ts';
import { certificates } from './certificates/feature.ts';
import { checklist } from './checklist/feature.ts';
import { clients } from './clients/feature.ts';
import { consumers } from './consumers/feature.ts';
import { consumption } from './consumption/feature.ts';
import { devices } from './devices/feature.ts';
import { edits } from './edits/feature.ts';
import { energy } from './energy/feature.ts';
import { enrolment } from './enrolment/feature.ts';
import { eviction } from './eviction/feature.ts';
import { dataExport } from './export/feature.ts';
import { hub, hubGrafana } from './hub/feature.ts';
import { dataImport } from './imports/feature.ts';
import { inputs } from './inputs/feature.ts';
import { metrics } from './metrics/feature.ts';
import { nodes } from './nodes/feature.ts';
import { notes } from './notes/feature.ts';
import { notifications } from './notifications/feature.ts';
import { pi } from './pi/feature.ts';
import { polling } from './polling/feature.ts';
import { prices } from './prices/feature.ts';
import { problems } from './problems/feature.ts';
import { profiles } from './profiles/feature.ts';
import { prometheus } from './prometheus/feature.ts';
import { recordCheck } from './record-check/feature.ts';
import { recovery } from './recovery/feature.ts';
import { report, reportMails } from './reports/feature.ts';
import { reserve } from './reserve/feature.ts';
import { scopeFacts } from './scope-facts/feature.ts';
import { secrets } from './secrets/feature.ts';
import { sensorList } from './sensor-list/feature.ts';
import { siteSettings } from './settings/feature.ts';
import { siteFile } from './site-file/feature.ts';
import { sites } from './sites/feature.ts';
import { sso } from './sso/feature.ts';
import { userState } from './state/feature.ts';
import { tokens } from './tokens/feature.ts';
import { trustedProxies } from './trusted-proxies/feature.ts';
import { updates } from './updates/feature.ts';
import { uplink } from './uplink/feature.ts';
import { users } from './users/feature.ts';
import { uses } from './uses/feature.ts';

/** A gateway starts its features in this order, and stops them in reverse. */
export const FEATURES: readonly Feature[] = [
  reserve,
  siteSettings,
  metrics,
  devices,
  profiles,
  pi,
  auditNotices,
  enrolment,
  eviction,
  bridgedNames,
  sensorList,
  inputs,
  updates,
  secrets,
  notifications,
  alerts,
  sites,
  boards,
  notes,
  userState,
  sso,
  users,
  tokens,
  checklist,
  uses,
  clients,
  recovery,
  nodes,
  prometheus,
  scopeFacts,
  trustedProxies,
  certificates,
  prices,
  dataExport,
  consumers,
  energy,
  report,
  reportMails,
  consumption,
  hubGrafana,
  edits,
  dataImport,
  hub,
  uplink,
  recordCheck,
  siteFile,
  addresses,
  problems,
  polling,
  // Listed last so that it stops first. Stopping puts switches into their safe state, which must not wait for other features, and needs
  // `polling` to still run for switches that are polled.
  automations,
];
