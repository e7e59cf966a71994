-- The bank in PostgreSQL. Each transfer is one call, with a key that makes it safe to repeat.
create table accounts(id int primary key, balance bigint not null check (balance >= 0))
    with (fillfactor = 70);
create table transfers(key uuid primary key, sums bigint[]);
insert into accounts select i, 1000000000 from generate_series(0, 10001) i;
create function transfer(k uuid, ids int[], amounts bigint[]) returns bigint[]
language plpgsql as $$
declare made bigint[]; line record; total bigint;
begin
    select sums into made from transfers where key = k;
    if found then return made; end if;
    for line in select * from unnest(ids, amounts) u(id, amount) order by id loop
        update accounts set balance = balance + line.amount where id = line.id
            returning balance into total;
        made := made || total;
    end loop;
    insert into transfers(key, sums) values (k, made);
    return made;
end $$;
-- The example bank's payment: a marker, two balances, two entries and a message.
create table booked(payment text primary key, record text not null);
create table ledger(account int, made_at timestamptz, payment text, record text not null,
                    primary key (account, made_at, payment));
create table unsent(payment text primary key, record text not null);
create function pay(name text, payer int, payee int, amount bigint) returns bigint
language plpgsql as $$
declare
    made text := format('{"payment": "%s", "payer": "%s", "payee": "%s", "amount": %s}', name,
                        lpad(payer::text, 8, '0'), lpad(payee::text, 8, '0'), amount);
    account int; total bigint; rest bigint;
begin
    insert into booked values (name, made) on conflict do nothing;
    if not found then
        if (select record from booked where payment = name) <> made then
            raise 'there already is a payment %', name;
        end if;
        return (select balance from accounts where id = payer);
    end if;
    foreach account in array array[least(payer, payee), greatest(payer, payee)] loop
        update accounts set balance = balance + case id when payer then -amount else amount end
            where id = account returning balance into strict total;
        if account = payer then rest := total; end if;
    end loop;
    insert into ledger values (payer, now(), name, made), (payee, now(), name, made);
    insert into unsent values (name, made);
    return rest;
end $$;
vacuum analyze;
