import { useState } from 'preact/hooks';
import { REPORTS } from '../../../../../core/operations/reports.ts';
import { forecastText, notesOf, settingRows } from '../../../../../core/operations/settings.text.ts';
import { type NodeUsage, SETTINGS } from '../../../../../core/operations/settings.ts';
import { Card, ErrorMessage, Facts, Loaded, Page, Table } from '../../components/index.ts';
import { bytes } from '../../format.ts';
import { useGateway, useResource } from '../../hooks.ts';
import { useOverview } from '../../live.ts';
import { useIsOperator, useIsScoped } from '../../session.ts';
import { Users } from '../account/users.tsx';
import { Backups } from '../backups/index.tsx';
import { eachGateway } from '../cluster/each-gateway.ts';
import { ReportMails } from '../records/report-mails.tsx';
import { UplinkCard } from '../sites/uplink.tsx';
import { SettingsForm } from './form.tsx';
import { Locations } from './locations.tsx';
import { Prices } from './prices.tsx';
import { SignOnLogins } from './sign-on.tsx';
import { Tokens } from './tokens.tsx';

const REFRESH_MS = 15_000;
const COLUMNS = [
  { label: 'Node', cell: (row: NodeUsage) => row.node },
  { label: 'Version', cell: (row: NodeUsage) => row.version },
  { label: 'Disk used', cell: (row: NodeUsage) => bytes(row.usedBytes) },
  { label: 'Free', cell: (row: NodeUsage) => bytes(row.freeBytes) },
  { label: 'At the recent rate', cell: forecastText },
];

export function SettingsPage() {
  const [isOperator, isScoped] = [useIsOperator(), useIsScoped()];
  const [isEditing, setIsEditing] = useState(false);
  const [renames, setRenames] = useState(0);
  const view = useGateway(SETTINGS.get, {}, REFRESH_MS);
  const mails = useGateway(REPORTS.mails, isOperator ? {} : undefined);
  const gateways = useOverview()?.gateways;
  const usage = useResource(
    isScoped ? undefined : gateways?.map(({ id }) => id).join(),
    (signal) => eachGateway(gateways ?? [], SETTINGS.node, { signal }),
    REFRESH_MS,
  );
  const nodes = usage.data?.results.map(({ result }) => result) ?? [];
  const button = isOperator && (
    <button type="button" class="quiet" onClick={() => setIsEditing(true)}>
      Change settings
    </button>
  );
  return (
    <Page title="Settings">
      <Card title="Site" actions={button}>
        <Loaded resource={view}>
          {(data) => (
            <div class="card-body site-settings">
              <Facts items={settingRows(data, nodes)} />
              {notesOf(data).map((note) => (
                <p key={note}>{note}</p>
              ))}
              {isEditing && <SettingsForm view={data} onSaved={view.reload} onClose={() => setIsEditing(false)} />}
            </div>
          )}
        </Loaded>
      </Card>
      <Prices />
      <ReportMails mails={mails.data} onChange={mails.reload} />
      {isOperator && <Locations onRenamed={() => setRenames(renames + 1)} />}
      {isOperator && <Users key={renames} />}
      {isOperator && <Tokens />}
      {isOperator && <SignOnLogins />}
      {!isScoped && <Backups />}
      {!isScoped && <UplinkCard />}
      {!isScoped && (
        <Card title="Disk and version">
          <ErrorMessage error={usage.data?.error} />
          <Table label="Nodes" columns={COLUMNS} rows={nodes} rowKey={({ node }) => node} />
        </Card>
      )}
    </Page>
  );
}
