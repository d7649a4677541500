import type { PollState } from '../../../../../core/protocol/index.ts';
import { Card } from '../../components/index.ts';
import { plainText } from '../../errors.ts';
import { exactDuration } from '../../format.ts';

export function PollingCard({ poll: { source, everyMs, state, error = '' } }: { poll: PollState }) {
  return (
    <Card title="Connection">
      <div class="card-body device-preview">
        <p>{`Read every ${exactDuration(everyMs)} from ${source}`}</p>
        {state !== 'ok' && <p class="fault">{plainText(error)}</p>}
      </div>
    </Card>
  );
}
