import type { Input } from '../../../../core/clients/gateway-client/index.ts';
import { USES } from '../../../../core/operations/uses.ts';
import { useGateway } from '../hooks.ts';

/** Shows operators what uses a device, metric or contact. With `remove` or `moveTo`, it warns of the uses that the change would break. */
export function UsedBy(query: Input<typeof USES.find, 'query'>) {
  const { data, error } = useGateway(USES.find, { query });
  if (error) return <p class="hint">Lattice could not check what uses this.</p>;
  if (!data?.warning) return data?.usedBy[0] ? <p class="hint">Used by {data.usedBy.join(', ')}.</p> : null;
  return (
    <p class="fault" role="status">
      {data.warning}
    </p>
  );
}
