import { useEffect, useState } from 'preact/hooks';

const FEEDBACK_MS = 2_000;

/** `label` names the copied content for screen readers. */
export function CopyButton({ text, label }: { text: string; label: string }) {
  const [result, setResult] = useState<string>();
  useEffect(() => {
    const timer = setTimeout(() => setResult(undefined), FEEDBACK_MS);
    return () => clearTimeout(timer);
  }, [result]);
  return (
    <button
      type="button"
      class="quiet copy"
      onClick={async () => setResult((await copy(text)) ? 'Copied' : 'Copy failed')}
    >
      <span aria-live="polite">{result ?? 'Copy'}</span>
      <span class="visually-hidden"> {label}</span>
    </button>
  );
}

export function CodeBlock({ text, label }: { text: string; label: string }) {
  return (
    <div class="code-block">
      <pre>{text}</pre>
      <CopyButton text={text} label={label} />
    </div>
  );
}

export function CopyFields({ fields }: { fields: Record<string, string> }) {
  return (
    <dl class="device-login">
      {Object.entries(fields).map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>
            <code>{value}</code>
            <CopyButton text={value} label={label} />
          </dd>
        </div>
      ))}
    </dl>
  );
}

async function copy(text: string): Promise<boolean> {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    // Falls back to execCommand, since the clipboard API is missing over plain HTTP, except on localhost.
    const fill = (event: ClipboardEvent): void => {
      event.clipboardData?.setData('text/plain', text);
      event.preventDefault();
    };
    document.addEventListener('copy', fill);
    const isCopied = document.execCommand('copy');
    document.removeEventListener('copy', fill);
    return isCopied;
  }
}
