SELECT o.id, o.placed, o.state, o.revision, c.name AS customer, c.city,
       sum(l.quantity * l.cents) AS total_cents,
       json_agg(json_build_object('product', p.name, 'quantity', l.quantity, 'cents', l.cents) ORDER BY l.number) AS lines
FROM orders o
JOIN customers c ON c.id = o.customer_id
LEFT JOIN lines l ON l.order_id = o.id
LEFT JOIN products p ON p.id = l.product_id
GROUP BY o.id, c.id
