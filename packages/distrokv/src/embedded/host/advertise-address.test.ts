// Choosing the address to advertise from the interface list and the Linux routing tables.
import assert from 'node:assert/strict';
import { syncBuiltinESMExports } from 'node:module';
import os, { type NetworkInterfaceInfo } from 'node:os';
import { test } from 'node:test';
import { addressFromInterfaces, addressFromFibTrie, defaultAdvertiseAddress } from './advertise-address.ts';

test('the address of the default route interface is advertised', () => {
  const at = (address: string, internal = false): NetworkInterfaceInfo[] => [
    { address, internal, family: 'IPv4', netmask: '', mac: '', cidr: null },
  ];
  const interfaces = { lo: at('127.0.0.1', true), docker0: at('172.17.0.1'), eth0: at('10.0.0.5') };
  const header = 'Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n';
  const local = 'docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0\n';
  const defaultRoute = 'eth0\t00000000\t0100000A\t0003\t0\t0\t0\t00000000\t0\t0\t0\n';
  assert.equal(addressFromInterfaces(interfaces, header + local + defaultRoute), '10.0.0.5');
  assert.equal(addressFromInterfaces(interfaces, ''), '172.17.0.1');
  assert.equal(addressFromInterfaces({ lo: interfaces.lo }, header), 'localhost');
});

test('without netlink, the local address nearest to the default gateway is taken', () => {
  const local = (address: string): string => `   |-- ${address}\n      /32 host LOCAL\n`;
  const broadcast = '   |-- 192.168.1.0\n      /32 link BROADCAST\n';
  const trie = local('10.1.0.1') + local('127.0.0.1') + broadcast + local('192.168.1.77') + local('192.168.122.1');
  const gateway = os.endianness() === 'LE' ? '0101A8C0' : 'C0A80101';
  assert.equal(addressFromFibTrie(trie, `eth0\t00000000\t${gateway}\t0003\t0\t0\t0\t00000000\t0\t0\t0\n`), '192.168.1.77');
  assert.equal(addressFromFibTrie(trie, ''), '10.1.0.1');
  assert.equal(addressFromFibTrie(local('127.0.0.1'), ''), 'localhost');
  assert.equal(addressFromFibTrie('', ''), 'localhost');
});

test('an address is found when listing the interfaces is forbidden', async (t) => {
  const forbidden = t.mock.method(os, 'networkInterfaces', () => {
    throw new Error('uv_interface_addresses returned Unknown system error 97');
  });
  syncBuiltinESMExports();
  assert.match(await defaultAdvertiseAddress(), /^([\d.]+|localhost)$/);
  assert.equal(forbidden.mock.callCount(), 1);
});
