import { Card, Empty, Page } from '../../components/index.ts';
import { useOverview } from '../../live.ts';
import { useUrl } from '../../router.ts';
import { useSite } from '../../site.ts';
import { AddDevice } from './add.tsx';
import { DevicePage } from './device.tsx';
import { DeviceHealth } from './health.tsx';
import { ImportDevices } from './import-devices.tsx';
import { DeviceList } from './list.tsx';
import { SiteDevicePage } from './site-device.tsx';
import { ADD_DEVICE_URL, HEALTH_URL, IMPORT_URL } from './urls.ts';

export function DevicesPage() {
  const { pathname } = useUrl();
  const site = useOverview()?.site;
  const connected = useSite();
  const [name = '', tab] = pathname.split('/').slice(2);
  if (name === '') return <DeviceList />;
  if (connected) return <SiteDevicePage key={name} site={connected} name={name} tab={tab} />;
  if (pathname === HEALTH_URL) return <DeviceHealth />;
  if (pathname === IMPORT_URL) return <ImportDevices />;
  if (site === undefined) return <Empty title="Loading…" />;
  if (pathname === ADD_DEVICE_URL) return <AddDevice site={site} />;
  if (/^[\w.-]{1,64}$/.test(name)) return <DevicePage key={name} site={site} name={name} tab={tab} />;
  return (
    <Page title="Device not found">
      <Card>
        <Empty title="This is not a valid device name.">
          <a href="/devices">All devices</a>
        </Empty>
      </Card>
    </Page>
  );
}
