/** Takes packets out of an accepted connection's stream before Aedes sees them. */
export interface PacketInterceptor {
  /**
   * Offers the packet at [start, end). Only its fixed header, up to `bodyStart`, has been validated. Return true to consume it,
   * and only if it is valid; false passes it on in order.
   */
  take(bytes: Uint8Array, start: number, bodyStart: number, end: number): boolean;
  /** Whether the topic is zigbee2mqtt's list of devices, and the client may publish it. */
  isDeviceList?(topic: string): boolean;
  /** Called after each chunk. False pauses reading until the stream's resumeReading(). */
  chunkDone(): boolean;
}
