import { TOTALS } from '../../../../../core/operations/totals.ts';
import { Badge, Card, Loaded, Pager } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useGateway } from '../../hooks.ts';

const PAGE_ROWS = 50;
const REFRESH_MS = 4_000;
export const NO_LOCATION = 'No location';

/** A fleet's Home: one row for each location, worst first. */
export function Locations({ offset, onTurn }: { offset: number; onTurn: (offset: number) => void }) {
  const totals = useGateway(TOTALS.get, { query: { offset, limit: PAGE_ROWS } }, REFRESH_MS);
  const { total, online = 0 } = totals.data ?? {};
  return (
    <Card id="locations" title="Locations" hint={total && `${count(online)} of ${count(total)} devices online`}>
      <Loaded resource={totals}>
        {({ locations, locationCount }) => (
          <>
            <ul class="locations">
              {locations.map(({ name, total, online, silent, offline, never, alarm, urgent }) => (
                <li key={name} data-key={name}>
                  <a href={`/?${new URLSearchParams({ location: name })}`}>
                    <b>{name || NO_LOCATION}</b>{' '}
                    <span class="faults">
                      {alarm > 0 && <Badge tone={urgent > 0 ? 'bad' : 'warn'}>{count(alarm)} in alarm</Badge>}{' '}
                      {offline > 0 && <Badge tone="warn">{count(offline)} offline</Badge>}{' '}
                      {silent > 0 && <Badge tone="warn">{count(silent)} silent</Badge>}{' '}
                      {never > 0 && <Badge>{count(never)} never reported</Badge>}
                    </span>{' '}
                    <span class="hint">
                      {count(online)} of {count(total)} online
                    </span>
                  </a>
                </li>
              ))}
            </ul>
            <Pager offset={offset} limit={PAGE_ROWS} total={locationCount} onChange={onTurn} />
          </>
        )}
      </Loaded>
    </Card>
  );
}
