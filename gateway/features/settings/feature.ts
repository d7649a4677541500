import { statfs } from 'node:fs/promises';
import type { ZodError } from 'zod';
import { LatticeError, schemaFacts } from '../../../core/base/errors/index.ts';
import { DAY_MS, OnDemandTimer } from '../../../core/base/time/index.ts';
import { createReader, hasPolicies, outputOf } from '../../../core/clients/store-client/index.ts';
import { SETTING_LABELS } from '../../../core/operations/settings.text.ts';
import {
  type NodeUsage,
  SETTINGS,
  type SettingName,
  type SettingsChange,
  type SettingsView,
} from '../../../core/operations/settings.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { VERSION } from '../../../core/version.ts';
import { actorOf, adminAccess, auditLogOf, type Route, router, writeBack } from '../../api/index.ts';
import { othersIn, sharedRefusal } from '../../outputs/index.ts';
import { changeSettings, checkChange, countBefore, growthPerDay, SETTING_KEYS } from '../../settings/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import { settingsSection } from './section.ts';

const READ_TIMEOUT_MS = 2_000;
const APPLY_AFTER_MS = 1_000;

const NEEDS = [
  'admin',
  'cluster',
  'deps',
  'diskWatch',
  'isChecklistShown',
  'leaderTasks',
  'notifications',
  'settings',
  'store',
] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Shows and changes the site's settings. Other features read them from the `settings` service. */
export const siteSettings = defineFeature({ name: 'settings', needs: NEEDS, start });

function start(site: Given): Running {
  const { config, settings, leaderTasks, deps } = site;
  const apply: OnDemandTimer = new OnDemandTimer(deps.clock, APPLY_AFTER_MS, () => {
    leaderTasks.tryRun('retention', () => apply.arm());
  });
  settings.onChange((before) => {
    if (before.retentionDays !== settings.current.retentionDays) apply.arm();
  });
  return {
    routes: (app) => serve(router(app, { ...adminAccess(config), invalid }), site),
    sections: [settingsSection],
    findings: () =>
      settings.record.unreadable.map((setting) =>
        findingOf(
          'CONFIG_INVALID',
          { aspect: 'setting', setting },
          undefined,
          ' Set it again with `lattice site set`.',
        ),
      ),
    stop: () => apply.cancel(),
  };
}

function invalid(error: ZodError): LatticeError {
  const labels = error.issues.map(({ path: [name] }) => SETTING_LABELS[name as SettingName] ?? 'Request');
  const faults = error.issues.map(({ message }, at) => `${labels[at]}: ${message}.`);
  return new LatticeError('USAGE', faults.join(' '), { facts: { ...schemaFacts(error), fields: labels.slice(0, 1) } });
}

function serve(route: Route, site: Given): void {
  const { config, settings, store, clock } = site;
  const assertApplies = async ({ retentionDays, notify }: SettingsChange): Promise<void> => {
    if (notify) await site.notifications()?.contacts.check(notify);
    if (retentionDays && !hasPolicies(config.store))
      throw new LatticeError('USAGE', 'This site uses an external database; set the retention there.');
    const mayShare = Number(retentionDays) > 0 && !outputOf(config.store).isEmbedded;
    // If the store is down, the retention job checks this later.
    const others = mayShare ? await othersIn(store, AbortSignal.timeout(READ_TIMEOUT_MS)).catch(() => []) : [];
    if (others.length > 0) throw sharedRefusal(others);
    if (retentionDays && config.jobs.retention === 'off')
      throw new LatticeError('USAGE', 'settings.yaml turns retention off (gateway.jobs.retention).');
  };
  const withContact = (view: SettingsView): SettingsView => {
    const notify = site.notifications()?.contacts.siteContactOf(view.saved.notify);
    return { ...view, settings: { ...view.settings, notify } };
  };
  route(SETTINGS.get, async ({ query }) => {
    if (query.local) return withContact(settings.view());
    try {
      return withContact(settings.view(await settings.read({ timeoutMs: READ_TIMEOUT_MS })));
    } catch (error) {
      if (settings.state === 'unloaded') throw error;
      return { ...withContact(settings.view()), state: 'saved' as const };
    }
  });
  route(
    SETTINGS.set,
    async ({ body, query }, request) => {
      await assertApplies(body);
      const log = auditLogOf(site.admin);
      const view = await changeSettings({ ...log, clock, settings }, body, actorOf(request), query.revision);
      if (body.timeZone !== undefined) await site.leaderTasks.backups?.setTimeZone(view.settings.timeZone);
      return withContact(view);
    },
    writeBack({ view: SETTINGS.get.response, under: 'saved' }),
  );
  route(SETTINGS.preview, async ({ body }) => {
    await assertApplies(body);
    const days = checkChange(settings.view(await settings.read()), body);
    if (days === undefined) return {};
    const beforeMs = Math.round(clock.wallMs() - days * DAY_MS);
    // Continues without the counts if the query fails, since a store that is too large to count most needs a shorter retention.
    const counts = await countBefore(store, beforeMs).catch(() => ({}));
    const { timeZone } = settings.current;
    return { expiring: { beforeMs, timeZone, ...counts, hasRollups: config.jobs.rollups !== 'off' } };
  });
  route(SETTINGS.units, ({ user }, request) => {
    if (settings.state === 'unloaded') throw new LatticeError('SETTINGS_NOT_LOADED', 'The units are not loaded yet.');
    // The response also says whether to show the setup checklist. The console requests the units on every page load anyway, so it needs no
    // extra request to learn that the checklist is hidden.
    const isShown = request.identity?.role === 'operator' && site.isChecklistShown()?.();
    const hasChecklist = (isShown && adminAccess(config).admits(request)) || undefined;
    return { own: settings.record.unitsOf(user), site: settings.current.units, hasChecklist };
  });
  route(SETTINGS.setUnits, async ({ user, body }) => {
    const { coordinator } = site.cluster.agreement;
    await coordinator.put(SETTING_KEYS.userUnits(user), JSON.stringify(body.units));
  });
  route(SETTINGS.node, () => usageOf(site));
}

async function usageOf({ config, store, clock, diskWatch }: Needs<'diskWatch' | 'store'>): Promise<NodeUsage> {
  const { id, machines, dataDir, admin } = config;
  const node = machines?.[id] ?? id;
  const stores = config.store.group?.members.length ?? 1;
  const ownStores = machines
    ? Object.keys(machines).filter((part) => part.startsWith('store') && machines[part] === node).length
    : stores;
  const hasStore = admin?.meshDir !== undefined && outputOf(config.store).isEmbedded === true && ownStores > 0;
  const reader = outputOf(config.store).language && createReader(config.store, { clock });
  const [{ blocks, bfree, bavail, bsize }, growth, keepMs] = await Promise.all([
    statfs(dataDir),
    hasStore ? growthPerDay(store, clock.wallMs()).catch(() => undefined) : undefined,
    reader?.retentionMs().catch(() => undefined),
  ]).finally(() => reader?.close());
  const [usedBytes, freeBytes] = [(blocks - bfree) * bsize, bavail * bsize];
  const growthBytesPerDay = growth && (growth * ownStores) / stores;
  // Ingestion stops at the buffer's reserve, before the disk is quite full.
  const roomBytes = Math.max(0, freeBytes - config.buffer.freeBytesMin);
  const byStore = growthBytesPerDay && growthBytesPerDay > 0 ? roomBytes / growthBytesPerDay : undefined;
  const fullInDays = diskWatch()?.fullInDays ?? byStore;
  const storeRetentionDays = keepMs === Number.POSITIVE_INFINITY ? 'forever' : keepMs && keepMs / DAY_MS;
  return { node, version: VERSION, usedBytes, freeBytes, hasStore, growthBytesPerDay, fullInDays, storeRetentionDays };
}
