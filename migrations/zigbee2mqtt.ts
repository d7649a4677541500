/** The part of a decoder's `Declarations` that this needs. Importing that class would form a cycle. */
interface Declarations {
  of(device: string): Declarations;
  get<T>(name: string): T | undefined;
  set(name: string, value: unknown): void;
  delete(name: string, keepMs: number): void;
}

/**
 * 0.3.0 kept a bridge's devices and their offline states in one declaration, `members`, and marked each device with `isMember`. This spans
 * several CRDT documents, so the bridge's next message converts it, as of that message's time. The list goes last, so that an interrupted
 * conversion is repeated.
 */
export function migrateMembers(bridge: Declarations): void {
  const members = bridge.get<[device: string, isOffline: boolean][]>('members');
  if (members === undefined) return;
  try {
    for (const [device, isOffline] of members) {
      const own = bridge.of(device);
      own.delete('isMember', 0);
      if (own.get('isOffline') === undefined) own.set('isOffline', isOffline);
    }
    bridge.delete('isFull', 0);
    bridge.set('members', undefined);
  } catch {
    // A full declaration store must not reject the message.
  }
}
