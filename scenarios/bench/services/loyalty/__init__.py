"""Credits each order to its customer in Redis, and exports the statements of customers to a CRM over HTTP."""
