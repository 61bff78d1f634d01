// The interfaces that only the package implements. A program calls their methods, so a new method breaks none and needs no row in
// accepted-changes.ts. Every other interface may be implemented by a program, as `Codec` or `Logger` is, and must not gain a
// required member.

export const OWN_INTERFACES: ReadonlySet<string> = new Set([
  ...['Store', 'Space', 'Transaction', 'Listing', 'PagedListing', 'Live', 'Lock', 'Lead', 'Registration'],
  ...['IndexedSpace', 'IndexedTransaction', 'Index', 'TransactionIndex', 'Queue', 'QueueMethods', 'Job'],
  ...['Client', 'AuthClient', 'KvServiceClient', 'Browsing', 'KeyChanges', 'QuotaCalls', 'UsageReports', 'Lease', 'Held', 'Leadership'],
  ...['Engine', 'Keyspace', 'Snapshot', 'WriteBatch', 'KeyIterator', 'VersionIterator', 'UnloggedWriter'],
  ...['RunningServer', 'OwnServer', 'MemoryCluster', 'TestClock', 'DistroDriver'],
]);
