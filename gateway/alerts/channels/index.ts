export { decryptDestinations, describeDestination, encryptDestinations, sendTo } from './destinations.ts';
export { DeliveryError } from './message.ts';
