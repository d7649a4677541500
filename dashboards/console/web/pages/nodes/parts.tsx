import type { ComponentProps } from 'preact';
import { Dialog } from '../../components/index.ts';

export function Notice({ children, ...dialog }: ComponentProps<typeof Dialog>) {
  return (
    <Dialog {...dialog}>
      <div class="form">
        {children}
        <div class="actions">
          <button type="button" class="quiet" onClick={dialog.onClose}>
            Close
          </button>
        </div>
      </div>
    </Dialog>
  );
}

export function Risks({ risks }: { risks: string[] }) {
  return risks.length === 0 ? null : (
    <p class="fault" role="alert">
      {risks.join(' ')}
    </p>
  );
}

export const FOR_GOOD =
  'It cannot come back, and readings that only it has are lost. Keep its disk until you have checked your history, then wipe it: it holds the site’s keys.';
