//! Drives Rust's etcd-client for the `clients` benchmark. benchmarks/clients/driver.mjs describes the protocol.
use etcd_client::{Client, Error, LeaseKeepAliveStream, LeaseKeeper, PutOptions, WatchStream};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader, stdin};
use tokio::time::{sleep, timeout};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let args: Vec<String> = std::env::args().collect();
    let number = |i: usize| args[i].parse::<u64>().expect("a number");
    let (member, name, value) = (number(2), &args[3], "v".repeat(number(4) as usize));
    let (ttl, limit) = (number(5), Duration::from_secs(number(6)));

    let mut client = Client::connect(args[1].split(',').collect::<Vec<_>>(), None).await?;
    let lease = client.lease_grant(ttl as i64, None).await?.id();
    let (keeper, renewals) = loop {
        let (mut keeper, mut renewals) = client.lease_keep_alive(lease).await?;
        keeper.keep_alive().await?;
        if renewals.message().await?.expect("a renewal").header().map(|header| header.member_id()) == Some(member) {
            break (keeper, renewals);
        }
    };
    let interval = Duration::from_secs(ttl) / 3;
    tokio::spawn(async move { println!("ended keep-alive: {:?}", keep_alive(keeper, renewals, interval).await) });
    client.put(format!("{name}/lease"), "held", Some(PutOptions::new().with_lease(lease))).await?;
    let events = loop {
        let mut events = client.watch("events", None).await?;
        if events.message().await?.expect("a watch").header().map(|header| header.member_id()) == Some(member) {
            break events;
        }
    };
    tokio::spawn(async move { println!("ended watch: {:?}", watch(events).await) });
    println!("ready");

    let mut commands = BufReader::new(stdin()).lines();
    while let Some(command) = commands.next_line().await? {
        let (mut client, key, value) = (client.clone(), format!("{name}/value"), value.clone());
        tokio::spawn(async move {
            let call = async {
                match command.as_str() {
                    "put" => client.put(key, value, None).await.map(drop),
                    _ => client.get(key, None).await.map(drop),
                }
            };
            match timeout(limit, call).await {
                Ok(Ok(())) => println!("ok"),
                Ok(Err(error)) => println!("failed {command}: {error}"),
                Err(elapsed) => println!("failed {command}: {elapsed}"),
            }
        });
    }
    Ok(())
}

async fn keep_alive(mut keeper: LeaseKeeper, mut renewals: LeaseKeepAliveStream, interval: Duration) -> Result<(), Error> {
    loop {
        sleep(interval).await;
        keeper.keep_alive().await?;
        if renewals.message().await?.is_none_or(|renewal| renewal.ttl() <= 0) {
            return Ok(());
        }
    }
}

async fn watch(mut events: WatchStream) -> Result<(), Error> {
    while let Some(response) = events.message().await? {
        for kv in response.events().iter().filter_map(|event| event.kv()) {
            println!("event {}", kv.value_str()?);
        }
    }
    Ok(())
}
