import { MetricChart } from '../../chart/index.ts';
import { Ago, Card, Empty, Page, Table, Value } from '../../components/index.ts';
import { useDevices } from '../../live.ts';
import { useUrl } from '../../router.ts';

export function DevicesPage() {
  const name = useUrl().pathname.split('/')[2];
  const { rows, device } = useDevices({ limit: 50, ...(name && { device: name }) });
  if (name) {
    return (
      <Page title={device?.name ?? name}>
        <Card title="History">
          <div class="card-body">
            {Object.keys(device?.values ?? {}).map((metric) => (
              <MetricChart key={metric} device={name} metric={metric} spanMs={900_000} />
            ))}
          </div>
        </Card>
      </Page>
    );
  }
  return (
    <Page title="Devices">
      <Card>
        <Table
          label="Devices"
          rows={rows}
          rowKey={({ id }) => id}
          empty={<Empty title="No devices." />}
          columns={[
            { label: 'Device', cell: ({ id, name }) => <a href={`/devices/${id}`}>{name}</a> },
            {
              label: 'Latest values',
              cell: ({ values, units }) => (
                <div class="values">
                  {Object.entries(values).map(([metric, value]) => (
                    <Value key={metric} metric={metric} value={value} unit={units?.[metric]} />
                  ))}
                </div>
              ),
            },
            { label: 'Last seen', class: 'num', cell: ({ lastSeenMs }) => <Ago atMs={lastSeenMs} /> },
          ]}
        />
      </Card>
    </Page>
  );
}
