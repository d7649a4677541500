import type { Feature } from '../wiring/index.ts';
import { alerts } from './alerts.ts';
import { automations } from './automations.ts';
import { boards } from './boards.ts';
import { bridgedNames } from './bridged-names.ts';
import { consumption } from './consumption.ts';
import { devices } from './devices.ts';
import { edits } from './edits.ts';
import { eviction } from './eviction.ts';
import { dataExport } from './export.ts';
import { hub } from './hub.ts';
import { hubDeletions } from './hub-deletions.ts';
import { hubGrafana } from './hub-grafana.ts';
import { hubHistory } from './hub-history.ts';
import { dataImport } from './import.ts';
import { inputs } from './inputs.ts';
import { metrics } from './metrics.ts';
import { notes } from './notes.ts';
import { polling } from './polling.ts';
import { prices } from './prices.ts';
import { problems } from './problems.ts';
import { prometheus } from './prometheus.ts';
import { recovery } from './recovery.ts';
import { report } from './report.ts';
import { reportMails } from './report-mails.ts';
import { reserve } from './reserve.ts';
import { scopeFacts } from './scope-facts.ts';
import { sensorList } from './sensor-list.ts';
import { siteSettings } from './settings.ts';
import { sites } from './sites.ts';
import { sso } from './sso.ts';
import { updates } from './updates.ts';
import { uplink } from './uplink.ts';
import { users } from './users.ts';

/** A gateway starts its features in this order, and stops them in reverse. */
export const FEATURES: readonly Feature[] = [
  reserve,
  siteSettings,
  metrics,
  devices,
  eviction,
  bridgedNames,
  sensorList,
  inputs,
  updates,
  alerts,
  sites,
  boards,
  notes,
  sso,
  users,
  recovery,
  prometheus,
  scopeFacts,
  prices,
  dataExport,
  report,
  reportMails,
  consumption,
  hubGrafana,
  edits,
  dataImport,
  hub,
  uplink,
  hubHistory,
  hubDeletions,
  problems,
  polling,
  // Stops first, so that nothing delays the switches' safe state, and polled switches can still be reached.
  automations,
];
