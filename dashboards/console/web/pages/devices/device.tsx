import { DEVICES } from '../../../../../core/operations/devices.ts';
import { PI } from '../../../../../core/operations/pi.ts';
import type { NumberKind } from '../../../../../core/protocol/index.ts';
import { chartRolesOf } from '../../../model/metric-order.ts';
import { Card, Empty, Facts, Page, UsedBy } from '../../components/index.ts';
import { exactDuration } from '../../format.ts';
import { useGateway } from '../../hooks.ts';
import { useDevices } from '../../live.ts';
import { useIsOperator, useIsScoped } from '../../session.ts';
import { SwitchCard } from '../automations/switch.tsx';
import { UnfinishedEdits } from '../explore/edit-history.tsx';
import { Inputs } from '../topics/inputs.tsx';
import { DeviceActions } from './actions.tsx';
import { DeviceAttributes } from './attributes.tsx';
import { CallCard } from './call.tsx';
import { kindOf } from './credentials.tsx';
import { HistoryCard } from './history.tsx';
import { LogCard } from './logs.tsx';
import { MetricsCard, useMetricViews } from './metrics.tsx';
import { OriginsCard } from './origins.tsx';
import { DeviceProblems } from './problems.tsx';
import { Rejections } from './rejections.tsx';
import { Summary } from './row-parts.tsx';
import { SetupCard } from './setup.tsx';
import { ShadowCard, useShadow } from './shadow.tsx';
import { SilenceSetting } from './silence.tsx';
import { DeviceTabs, tabOf } from './tabs.tsx';

export function DevicePage({ site, name, tab: part }: { site: string; name: string; tab: string | undefined }) {
  const params = { site, device: name };
  const { device: row, isLoading } = useDevices({ device: name, limit: 0 });
  const isPolled = row?.model === 'modbus' || row?.model === 'http';
  const { data: entry, error, reload } = useGateway(DEVICES.get, { params }, 3_000);
  const { ownName = name, warning } = useGateway(DEVICES.name, { params }).data ?? {};
  const views = useMetricViews(name);
  const isOperator = useIsOperator();
  const seesAll = !useIsScoped();
  const tab = tabOf(part);
  const isShim = entry?.meta?.manufacturer === 'lattice-shim';
  const hasSetup = seesAll && isShim && entry.meta?.updates !== false;
  // Every tab lists their problems, but only Settings follows a change as it is applied.
  const setup = useGateway(PI.setup, hasSetup ? { params } : undefined, tab === 'Settings' ? 2_000 : 10_000);
  const shadow = useShadow(params, seesAll && (row ?? entry) !== undefined, tab === 'Settings' ? 5_000 : 10_000);
  if (row === undefined && entry === undefined) {
    return (
      <Page title={name}>
        <Card>
          {isLoading || error === undefined ? (
            <Empty title="Loading…" />
          ) : (
            <Empty title={`There is no device named ${name}.`}>
              {warning} <a href="/devices">All devices</a>
            </Empty>
          )}
        </Card>
        {seesAll && <Inputs account={ownName} />}
        {seesAll && <Rejections params={params} refreshMs={10_000} />}
      </Page>
    );
  }
  const values = { ...entry?.metrics, ...row?.values };
  // The gateway lists no role for a gauge, even if its name suggests a counter.
  const gauges = Object.fromEntries(Object.keys(entry?.metrics ?? {}).map((metric) => [metric, 'gauge' as const]));
  // Also reads each metric's kind from its settings, since the gateway returns no `entry` for a device that has only imported history.
  const set = (views.data ?? []).flatMap(({ metric, settings }) =>
    settings.kind && settings.kind !== 'event' ? [[metric, settings.kind]] : [],
  );
  const kinds: Record<string, NumberKind> = { ...entry?.kinds, ...Object.fromEntries(set) };
  const lastSeenMs = row?.lastSeenMs ?? entry?.lastSeenMs ?? null;
  // The entry is reloaded after a change to the metric settings, whereas the row follows with the next reading.
  const states = (entry ?? row)?.states ?? {};
  const marked = (views.data ?? []).flatMap(({ metric, markedUnit }) => (markedUnit ? [[metric, markedUnit]] : []));
  const units = { ...row?.units, ...entry?.units, ...(views.data ? Object.fromEntries(marked) : row?.markedUnits) };
  const labels =
    (!entry && row?.labels) ||
    Object.fromEntries(
      Object.entries(entry?.settings ?? {}).flatMap(([metric, { label }]) => (label ? [[metric, label]] : [])),
    );
  // Shadows, calls and passwords derived from the site key exist only on Lattice's own topics. Calls also need availability.
  const isNative = entry !== undefined && entry.input === undefined;
  const takesCalls = isNative && entry.availability !== undefined;
  const poll = entry?.meta?.poll;
  const hasLogin = isNative || row?.hasAccount === true;
  const statuses = entry?.meta?.inputs?.flatMap((metric) =>
    metric.endsWith('_status') ? [[metric, 'diagnostic']] : [],
  );
  const roles = {
    ...gauges,
    ...entry?.roles,
    ...chartRolesOf(kinds, entry?.roles),
    ...Object.fromEntries(statuses ?? []),
  };
  const history = (
    <HistoryCard
      {...{ name, row, values, roles, kinds, units, labels, states }}
      isDiagnostics={tab === 'Diagnostics'}
    />
  );
  const rejections = seesAll && <Rejections params={params} refreshMs={10_000} />;
  return (
    <Page
      title={row?.name ?? name}
      hint={row && <Summary row={{ ...row, lastSeenMs }} />}
      actions={
        isOperator && (
          <DeviceActions
            params={params}
            name={name}
            row={row}
            kind={kindOf(entry?.input)}
            mayBePi={entry === undefined || isShim}
            {...{ hasLogin, isPolled }}
          />
        )
      }
    >
      <DeviceTabs name={name} current={tab} />
      <DeviceProblems {...{ site, name, entry }} setup={setup.data} shadow={shadow.data} />
      {seesAll && <UnfinishedEdits />}
      {tab === 'Readings' && (
        <>
          <SwitchCard params={params} rows={row ? [row] : []} />
          {history}
          {seesAll && <Inputs account={ownName} />}
          {(Object.keys(values).length === 0 || row?.state !== 'online') && rejections}
        </>
      )}
      {tab === 'Settings' && (
        <>
          <Card title="Details">
            <div class="card-body device-facts">
              <Facts
                items={[
                  ['Name', name],
                  ['Location', row?.area ?? '–'],
                  ['Model', row?.model ?? entry?.input ?? '–'],
                ]}
              />
              <DeviceAttributes params={params} />
              {entry && <SilenceSetting entry={entry} onSaved={reload} />}
              {isOperator && <UsedBy key={row?.area} devices={name} />}
              {poll && <p>{`Read every ${exactDuration(poll.everyMs)} from ${poll.source}`}</p>}
            </div>
          </Card>
          <OriginsCard name={name} views={views.data} />
          {hasSetup && <SetupCard params={params} resource={setup} />}
          <MetricsCard
            params={params}
            name={name}
            metrics={views}
            states={states}
            imported={row?.importedUntilMs === undefined ? undefined : row.values}
            onSaved={reload}
          />
          {seesAll && <ShadowCard params={params} shadow={shadow} isSupported={takesCalls} />}
        </>
      )}
      {tab === 'Diagnostics' && (
        <>
          {history}
          {rejections}
          {isOperator && isShim && <LogCard params={params} isOnline={entry.availability === 'online'} />}
          {isOperator && takesCalls && <CallCard params={params} />}
        </>
      )}
    </Page>
  );
}
