import type { FastifyInstance, FastifyRequest } from 'fastify';
import { type AccountChange, issuedPassword } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { chunksOf } from '../../../core/base/structures/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import { FileReport, openTextFile } from '../../../core/inputs/data-files/index.ts';
import { isHttpKind } from '../../../core/inputs/index.ts';
import { DEVICE_BATCHES, type DeviceLogin, type RowKind } from '../../../core/operations/device-batches.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { BATCH_ROWS_MAX } from '../../../core/protocol/devices/selector.ts';
import {
  type DeviceLabel,
  type DeviceSettings,
  secretAttributes,
  secretText,
  withoutSecrets,
} from '../../../core/protocol/index.ts';
import { type AccountEditor, rotateDevices, untilIssue } from '../../../core/site/accounts/index.ts';
import { brokerAddresses } from '../../../core/site/local-mesh/index.ts';
import {
  changeLabels,
  editDevices,
  httpSettings,
  kindOfAccount,
  LABELS,
  readDeviceFile,
  type WritesOfMove,
} from '../../admin/index.ts';
import { actorOf, auditedRequest, auditLogOf } from '../../api/audit.ts';
import { adminAccess, router } from '../../api/index.ts';
import { Collection } from '../../collections/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { selected } from './account-routes.ts';
import { filterDevices } from './filter.ts';
import { underKnownNames } from './known-names.ts';
import { planRow, type RowPlan } from './row-plan.ts';
import { viewerOf } from './view.ts';

const READS_AT_ONCE = 100;

type Given = Needs<
  'admin' | 'alerts' | 'authenticator' | 'devices' | 'features' | 'fleet' | 'readings' | 'requestAudit' | 'state'
>;

/** The routes that read and change many devices at once. */
export function batchRoutes(
  app: FastifyInstance,
  parts: Given,
  writesOfMove: (user: string) => WritesOfMove,
  checkLimits: (user: string, change: Parameters<WritesOfMove>[0]) => void,
): void {
  const { config, clock, admin, devices, authenticator } = parts;
  const { site, siteKey } = config;
  const { assertAdmin, describe, accountSite } = adminAccess(config);
  const route = router(app, { assertAdmin });
  const auditLog = auditLogOf(admin);
  /** Reads the KV store, since the mirror may lack a change that was just made. */
  const settingsOf = async (names: readonly string[]): Promise<(DeviceSettings | undefined)[]> => {
    const [labels, found] = [new Collection(LABELS, auditLog), [] as (DeviceSettings | undefined)[]];
    for (const some of chunksOf(names, READS_AT_ONCE))
      found.push(...(await Promise.all(some.map((device) => labels.get(device)))));
    return found;
  };
  const accountsOf = (names: string[]) => ({ names: names.map((device) => devices.ownName(device)) });
  const loginMaker = () => {
    const endpoints = describe();
    const { url } = brokerAddresses(endpoints);
    return (
      device: string,
      kind: RowKind,
      issue: number,
      { label = '', location = '' }: DeviceLabel = {},
    ): DeviceLogin => {
      const username = devices.ownName(device);
      const login = { url, password: issuedPassword(siteKey, username, issue) };
      const shown = isHttpKind(kind) ? httpSettings(endpoints, { ...login, device: username, kind }) : login;
      return { device, kind, label, location, username, password: shown.password, url: shown.url };
    };
  };

  route(DEVICE_BATCHES.rows, async ({ query: { device, ...filter }, sees }, request) => {
    const [viewer, isSeen] = [viewerOf(request), (name: string): boolean => sees?.(name) !== false];
    const names = device === undefined ? await filterDevices(parts, filter, viewer) : [device].filter(isSeen);
    const rows = (await settingsOf(names)).map(({ label, location, attributes } = {}, at) => {
      const [device, own] = [names[at] as string, devices.ownName(names[at] as string)];
      return {
        device,
        kind: kindOfAccount(own, authenticator.directory.records.get(own)),
        label,
        location,
        attributes: attributes && !viewer.isOperator ? withoutSecrets(attributes) : attributes,
      };
    });
    return { rows };
  });

  route(DEVICE_BATCHES.read, ({ body: { name, contentBase64, encoding } }, { delegation }) => {
    const [bytes, report] = [Buffer.from(contentBase64, 'base64'), new FileReport(name, delegation ? 'form' : 'flag')];
    return readDeviceFile(openTextFile(name, { bytes, encoding, report, unreadable: 'FILE_INVALID' }));
  });

  const applyRows = async (
    { dryRun, loginsOnly, ...body }: Output<typeof DEVICE_BATCHES.apply, 'body'>,
    user: string,
    request: FastifyRequest,
  ) => {
    const rows = underKnownNames(parts, body.rows);
    const names = rows.map(({ device }) => device);
    const leftOut = rows.map(({ attributes = {} }) => {
      const secrets = secretAttributes(attributes);
      for (const key of secrets) delete attributes[key];
      return secrets.map((key) => `left out: ${secretText(key)}`);
    });
    const nowS = Math.floor(clock.wallMs() / 1_000);
    const issue = Math.min(body.issue ?? nowS, nowS);
    const apply = async (editor?: AccountEditor) => {
      const known = await settingsOf(names);
      const sources = { ...parts, directory: editor?.directory ?? authenticator.directory, editor, issue };
      const plans = rows.map((row, at): RowPlan => {
        try {
          if (names.indexOf(row.device) < at) throw new LatticeError('USAGE', `${row.device} occurs twice.`);
          const plan = planRow(sources, row, known[at]);
          if (plan.settings) checkLimits(user, { device: row.device, before: known[at] ?? {}, after: plan.settings });
          return plan;
        } catch (error) {
          if (!(error instanceof LatticeError)) throw error;
          return { outcome: { device: row.device, action: 'invalid', changes: [], note: error.message } };
        }
      });
      const outcomes = plans.map(({ outcome }, at) =>
        leftOut[at]?.length ? { ...outcome, note: [outcome.note ?? [], leftOut[at]].flat().join('; ') } : outcome,
      );
      if (dryRun) return { outcomes, logins: [], issue };
      const invalid = outcomes.find(({ action }) => action === 'invalid');
      if (invalid) throw new LatticeError('USAGE', `${invalid.device}: ${invalid.note}`);

      const accounts = plans.flatMap(({ outcome, account, settings }, at) =>
        account
          ? { ...outcome, ...account, kind: outcome.changes[0]?.to as RowKind, label: settings ?? known[at] }
          : [],
      );
      const { added = [], changed = [] } = Object.groupBy(accounts, (each) => (each.hasNewLogin ? 'added' : 'changed'));
      const audited = async (act: string, some: typeof accounts, action: () => Promise<unknown>): Promise<void> => {
        const details = { site, devices: some.map(({ name }) => name), kinds: some.map(({ kind }) => kind) };
        if (some.length > 0) await auditedRequest(admin, request, details, action, act);
      };
      const write = (act: string, some: typeof accounts) =>
        audited(act, some, async () =>
          editor?.writeAll(some.map(({ name, change }): [string, AccountChange] => [name, change])),
        );
      if (loginsOnly) {
        // A password works as soon as it is known, so its account must be listed by then.
        const unsaved = added.map((each) => ({ ...each, change: { ...each.change, isUnsaved: true } }));
        await write('device.password', unsaved);
      } else {
        // Labels come first, so that rules and scopes cover a device from its first reading.
        const labels = rows.flatMap(({ device, kind: _, ...change }, at) =>
          plans[at]?.settings ? { device, change, location: plans[at].settings.location } : [],
        );
        const act = { act: DEVICES.label.audit, details: { site, ...actorOf(request) } };
        await changeLabels(auditLog, labels, act, writesOfMove(user));
        await write(DEVICES.add.audit, added);
        await write('device.acl', changed);
        await untilIssue(clock, Math.max(0, ...added.map(({ change }) => change.issue ?? 0)));
      }
      const loginOf = added.length > 0 ? loginMaker() : undefined;
      const logins = added.flatMap(
        ({ device, kind, change, label }) => loginOf?.(device, kind, change.issue ?? 0, label) ?? [],
      );
      return { outcomes, logins, issue };
    };
    if (rows.every(({ kind }) => kind === 'none')) return apply();
    assertAdmin(request);
    return editDevices(accountSite(), clock, apply, accountsOf(names));
  };
  route(DEVICE_BATCHES.apply, ({ body, user }, request) => applyRows(body, user, request));

  route(DEVICE_BATCHES.set, async ({ body: { change, ...selection }, user }, request) => {
    const [secret] = secretAttributes(change.attributes);
    if (secret !== undefined) throw new LatticeError('USAGE', `${secretText(secret)}.`);
    const names = await selected(parts, selection);
    let updated = 0;
    for (const batch of chunksOf(names, BATCH_ROWS_MAX)) {
      const rows = batch.map((device) => ({ ...change, device, kind: 'none' as const }));
      const { outcomes } = await applyRows({ rows, dryRun: false, loginsOnly: false }, user, request);
      updated += outcomes.filter(({ action }) => action === 'update').length;
    }
    return { site, devices: names, updated };
  });

  route(DEVICE_BATCHES.rotate, ({ body }, request) =>
    editDevices(
      accountSite(),
      clock,
      async (editor) => {
        const { records, users } = editor.directory;
        const hasLogin = (device: string): boolean => {
          const [own, entry] = [devices.ownName(device), devices.entry(device)];
          // A device on Lattice's own topics may have a derived password, and no record.
          const isKnown = records.get(own)?.isRemoved === false || (entry !== undefined && entry.input === undefined);
          return isKnown && !users.has(own) && devices.nameOf(own) === device;
        };
        const { rotated = [], skipped = [] } = Object.groupBy(new Set(body.devices), (device) =>
          hasLogin(device) ? 'rotated' : 'skipped',
        );
        if (rotated.length === 0) return { logins: [], skipped };
        const [owns, loginOf] = [rotated.map((device) => devices.ownName(device)), loginMaker()];
        await devices.labels.load();
        const issues = await auditedRequest(admin, request, { site, devices: owns }, () => rotateDevices(editor, owns));
        const logins = rotated.flatMap((device, at) => {
          const [own, label] = [devices.ownName(device), devices.labels.labelOf(device)];
          const record = records.get(own);
          const kind = record?.isRemoved === false ? kindOfAccount(own, record) : 'lattice';
          return kind === 'none' ? [] : loginOf(device, kind, issues[at] as number, label);
        });
        return { logins, skipped };
      },
      accountsOf(body.devices),
    ),
  );
}
