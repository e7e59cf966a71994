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
-- A payment: an id that pays once, two balances, two entries, and perhaps a message for a worker.
create table booked(payment text primary key, payer int, payee int, amount bigint);
create table ledger(account int, made_at timestamptz, payment text, amount bigint, balance bigint,
                    note text, primary key (account, made_at, payment));
create table unsent(payment text primary key, note text not null);
create function pay(name text, debtor int, creditor int, money bigint, tells boolean) returns bigint
language plpgsql as $$
declare
    giver text := lpad(debtor::text, 8, '0'); taker text := lpad(creditor::text, 8, '0');
    account int; total bigint; rest bigint; other bigint;
begin
    insert into booked values (name, debtor, creditor, money) on conflict do nothing;
    if not found then
        if (select (payer, payee, amount) <> (debtor, creditor, money) from booked
            where payment = name) then
            raise 'there already is a payment %', name;
        end if;
        return (select balance from accounts where id = debtor);
    end if;
    foreach account in array array[least(debtor, creditor), greatest(debtor, creditor)] loop
        update accounts set balance = balance + case id when debtor then -money else money end
            where id = account returning balance into strict total;
        if account = debtor then rest := total; else other := total; end if;
    end loop;
    insert into ledger values (debtor, now(), name, -money, rest, 'to ' || taker),
                              (creditor, now(), name, money, other, 'from ' || giver);
    if tells then
        insert into unsent values (name, giver || ' pays ' || taker || ' ' || money);
    end if;
    return rest;
end $$;
vacuum analyze;
