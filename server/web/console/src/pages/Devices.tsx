import type { ReactNode } from 'react';
import { ApiError, post, useApi } from '../lib/api';
import { date, deviceName } from '../lib/format';
import { t } from '../lib/preferences';
import { Action } from '../ui/Action';
import { Badge, Empty, Loaded } from '../ui/feedback';
import { Card } from '../ui/layout';
import { Reveal } from '../ui/Reveal';
import { Table } from '../ui/Table';

interface Device {
  device_id: string;
  device_flag: number;
  online: boolean;
  signed_in_ms: number;
  /** False: it uses a shared token or a JWT that names no device, and is listed only while it is connected. */
  own_token: boolean;
}

export interface SharedToken {
  device_flag: number;
  device_level: number;
  has_token: boolean;
  updated_ms: number;
}

function SignOut({ uid, device }: { uid: string; device: Device }): ReactNode {
  const { device_id, device_flag, own_token } = device;
  return (
    <Action
      label={t('Sign out device', '退出该设备')}
      grant="user:w"
      target={device_id}
      effect={t(
        'Closes this device’s connections, and ends its access and its notifications until it gets a new token. The user’s other devices stay signed in.',
        '关闭该设备的连接，并在它获得新令牌之前终止其访问和通知。该用户的其他设备保持登录。',
      )}
      warning={
        !own_token &&
        t(
          'Its token is not bound to this device, so it can return under another device ID. If the device is lost, kick the user.',
          '它的令牌没有绑定到该设备，因此它可以换一个设备 ID 重新登录。如果设备已丢失，请把该用户踢下线。',
        )
      }
      unavailable={
        !device_id &&
        t('It has no device ID. Disconnect it, or kick the user.', '它没有设备 ID。请断开其连接，或把该用户踢下线。')
      }
      run={() => post('user/kick', { uid, device_id, device_flag })}
    />
  );
}

export function Devices({ uid }: { uid: string }): ReactNode {
  const query = useApi<{ devices: Device[] }>('user/devices', { uid }, { every: 5000 });
  const presence = (device: Device) => (device.online ? t('Online', '在线') : t('Offline', '离线'));
  return (
    <Card
      title={t('Devices', '设备')}
      hint={t('Those that have a token of their own or are connected.', '拥有自己的令牌或当前已连接的设备。')}
    >
      {query.error instanceof ApiError && query.error.upgradeNeeded ? (
        <Empty>{t('Devices are listed once the cluster has been upgraded.', '集群完成升级后才会列出设备。')}</Empty>
      ) : (
        <Loaded query={query}>
          {({ devices }) => (
            <Table
              rows={devices}
              rowKey={(d) => `${d.device_flag}/${d.device_id}`}
              empty={t('No devices.', '没有设备。')}
              columns={[
                { title: t('Device ID', '设备 ID'), value: (d) => d.device_id, wrap: true },
                { title: t('Kind', '类型'), value: (d) => deviceName(d.device_flag) },
                {
                  title: t('Status', '状态'),
                  value: presence,
                  cell: (d) => <Badge tone={d.online ? 'good' : 'neutral'}>{presence(d)}</Badge>,
                },
                { title: t('Last sign-in', '最近登录'), value: (d) => date(d.signed_in_ms) },
                { title: t('Token of its own', '独立令牌'), value: (d) => d.own_token },
              ]}
              actions={(device) => <SignOut uid={uid} device={device} />}
            />
          )}
        </Loaded>
      )}
    </Card>
  );
}

export function SharedTokens({ uid, tokens }: { uid: string; tokens: SharedToken[] }): ReactNode {
  const token = async ({ device_flag }: SharedToken) =>
    (await post<{ token: string }>('user/token/reveal', { uid, device_flag })).token;
  // The server also has a row for a kind whose token was revoked, or whose devices have their own.
  const valid = tokens.filter((row) => row.has_token);
  if (!valid.length) return null;
  return (
    <Card
      title={t('Shared tokens', '共用令牌')}
      hint={t('Each admits any device of its kind.', '每个令牌可供同一类型的任何设备使用。')}
    >
      <Table
        rows={valid}
        rowKey={(d) => d.device_flag}
        columns={[
          { title: t('Kind', '类型'), value: (d) => deviceName(d.device_flag) },
          {
            title: t('Level', '级别'),
            value: (d) => (d.device_level === 1 ? t('Master', '主设备') : t('Secondary', '从设备')),
          },
          { title: t('Updated', '更新时间'), value: (d) => date(d.updated_ms) },
          {
            title: t('Token', '令牌'),
            value: (d) => d.has_token,
            cell: (d) => <Reveal grant="token:w" load={() => token(d)} />,
          },
        ]}
        actions={({ device_flag }) => (
          <Action
            label={t('Revoke', '吊销')}
            grant="user:w"
            target={deviceName(device_flag)}
            effect={t(
              'Revokes the tokens of all devices of this kind, and closes their connections.',
              '吊销此类型所有设备的令牌，并关闭其连接。',
            )}
            run={() => post('user/kick', { uid, device_flag })}
          />
        )}
      />
    </Card>
  );
}
