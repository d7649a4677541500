import { DEVICES } from '../../../../../core/operations/devices.ts';
import { Card, Empty } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { useSite } from '../../site.ts';

/** Points to readings that arrive under another site's name, which the console does not show. */
export function OtherSites() {
  const { data: sites } = useGateway(DEVICES.otherSites, useSite() ? undefined : {});
  if (!sites?.length) return null;
  return (
    <Card>
      <Empty title={`Readings from ${sites.join(', ')}`}>
        <p>
          They are stored here under another site's name, so these pages and your alarms do not cover them. To export
          them, run <code>lattice data export --site {sites[0]}</code>.
        </p>
      </Empty>
    </Card>
  );
}
